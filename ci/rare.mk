# The rarely used targets. The Makefile includes this file.

LAB = bin/observer-lab
# lab and soak store their runs here, and skip those that are already there.
EVIDENCE ?= evidence
# Runs one of the long suites with its log. Clusters use tmpfs, because slow disks stall brokers.
LONG_TEST = TIER=all $(GO) test -timeout 0 -count 1 -v
ON_TMPFS  = TMPDIR=$${TMPDIR:-/dev/shm}

.PHONY: help-all gradle build-lab regenerate relock matrix checkstyle suite extra-patches histories mutation \
  upstream-tests drills real-drills lab soak experiment throughput cover fuzz vuln examples fresh-debian timeline tutorial proof-table

help-all: help
	@echo
	@$(call list-targets,ci/rare.mk)

## gradle: install the pinned Gradle, unless PATH has a recent one
gradle:
	@ci/prerequisites gradle >/dev/null

## binary-arm64: the tool for arm64; 'image' puts it into arm64 images (binary-amd64 likewise)
binary-%:
	GOOS=linux GOARCH=$* $(GO) build $(STAMP) -o $(TOOL)-linux-$* ./cmd/observer-patch

## build-lab: the fault injection binary, bin/observer-lab
build-lab:
	$(GO) build $(STAMP) -o $(LAB) ./test/cmd/observer-lab

## regenerate: the second half of 'make update', which is enough if the patch has not changed
# -short, and the empty TIER, keep out the long suites, which would measure and store new evidence with -update.
# test/docs runs last, because it quotes what the others write.
USES_GOLDEN = {{range .TestImports}}{{.}} {{end}}{{range .XTestImports}}{{.}} {{end}}{{.ImportPath}}
regenerate:
	$(GO) test -short -vet=off $$($(GO) list -f '$(USES_GOLDEN)' ./... | \
	  awk '/framework\/golden / && $$NF !~ /test\/docs$$/ { print $$NF }') -update
	TIER= $(GO) test -vet=off -run Generated ./test/docs -update

# The patch on every release.

## relock: build and prove every target, and rewrite its entry in outputs.lock
relock: build
	ci/relock $(TOOL)

## matrix: build and prove every target, and compare it with outputs.lock; an unlocked target fails. Needs JDK 17
matrix: build
	$(TOOL) sentinel --require-locked --out bin/matrix $(ARGS)

## checkstyle: upstream's own checkstyle on patched trees (make checkstyle GIT=URL)
checkstyle: build
	PROFILE=minimal ci/checkstyle $(TOOL) $(GIT)
	PROFILE=full ci/checkstyle $(TOOL) $(GIT)

# The suites of 'make test-all': alone, or with more seeds.

## suite: one directory of test/, with its long tests and their logs (make suite NAME=e2e/monitoring ARGS="-run Rules")
suite:
	ci/prerequisites $(ALL_PREREQUISITES) >/dev/null
	$(LONG_TEST) ./test/$(or $(NAME),$(error name a directory of test/, for example NAME=e2e/monitoring)) $(ARGS)

## extra-patches: build and verify a change to every source file, and to COUNT single files per release; about an hour
extra-patches: gradle
	$(LONG_TEST) -run ExtraPatch ./internal/pipeline -releases 3.7.1,3.9.2,4.1.0 -every-file \
	  -seed $(or $(SEED),1) -files $(or $(COUNT),10) $(ARGS)

## histories: random histories of one partition on three releases (make histories COUNT=1000000 SEED=7)
histories:
	$(LONG_TEST) -parallel 3 -run 'TestController/./Histories|RandomHistories|Defects' ./test/patch \
	  -histories $(or $(COUNT),3400000) -seed $(or $(SEED),$(shell date +%s))

## drills: follow the advice of status in random incidents, on the model (make drills COUNT=1000 SEED=7)
drills:
	$(ON_TMPFS) $(LONG_TEST) -cpu 1 -run TestModel ./test/robustness/drill \
	  -seed $(or $(SEED),0) -drills $(or $(COUNT),100000) $(ARGS)

## real-drills: the same on real brokers (make real-drills COUNT=10 SEED=7)
real-drills:
	$(ON_TMPFS) $(LONG_TEST) -run TestRealBrokers ./test/robustness/drill \
	  -seed $(or $(SEED),0) -real-drills $(or $(COUNT),100) $(ARGS)

## fuzz: run every fuzz target (make fuzz FUZZTIME=5m)
FUZZTIME ?= 30s
fuzz:
	ci/fuzz $(GO) $(FUZZTIME)

# The parts of 'make evidence'.

## lab: the fault matrix, in several hours; completes evidence/ (to repeat all of it: make lab EVIDENCE=bin/evidence)
lab: build build-lab
	ci/lab $(TOOL) "$(EVIDENCE)"

## soak: two hours of random faults, five minutes per seed; completes evidence/ (make soak EVIDENCE=bin/evidence MINUTES=60 SEED=7)
soak: build build-lab
	ci/soak $(TOOL) "$(EVIDENCE)" $(VERSION) $(or $(MINUTES),120) $(or $(SEED),1)

## experiment: NAME=comparison, latency, fetches, failover, topologies, mirrormaker, exactly-once or replication; writes evidence/
experiment: experiment-$(or $(NAME),name-is-missing)

experiment-%: build build-lab
	$(TOOL) apply --no-gradle --version $(VERSION) --out dist
	$(ON_TMPFS) $(LAB) experiment $* --version $(VERSION) --out evidence/experiments
	$(MAKE) regenerate GO_COMMAND=$(GO)

## throughput: patched against stock brokers, in half an hour; writes evidence/ (ARGS="-series 30")
throughput:
	$(ON_TMPFS) $(LONG_TEST) -run ProducerThroughput ./test/bench/throughput -series 12 -update $(ARGS)
	$(MAKE) regenerate GO_COMMAND=$(GO)

## mutation: break each hook in turn, and require that a test fails; resumes from bin/mutations; writes evidence/
mutation:
	$(LONG_TEST) -run HookMutants ./test/patch -mutations "$(CURDIR)/bin/mutations" -update $(ARGS)
	$(MAKE) regenerate GO_COMMAND=$(GO)

## upstream-tests: upstream's own tests of every patched file, on patched jars; writes evidence/
upstream-tests:
	$(LONG_TEST) -run UpstreamSuite ./test/patch -every-release -update
	$(MAKE) regenerate GO_COMMAND=$(GO)

# Everything else.

## cover: statement coverage of the unit tests, in bin/coverage.html (make cover PACKAGES=./internal/patch/...)
PACKAGES ?= ./internal/...
cover: gradle
	ci/prerequisites tests >/dev/null
	mkdir -p bin
	$(GO) test -vet=off -timeout 2h -coverpkg $(PACKAGES) -coverprofile bin/coverage.out $(PACKAGES)
	$(GO) tool cover -html bin/coverage.out -o bin/coverage.html
	$(GO) tool cover -func bin/coverage.out | tail -n 1

## vuln: known vulnerabilities in the libraries that are used; needs Go's vulnerability database, which CI can reach
vuln:
	@$(GO) tool govulncheck ./... || { code=$$?; \
	  [ $$code -eq 3 ] || echo 'NOT CHECKED for known vulnerabilities, see above. GOVULNDB can name a mirror of the database' >&2; exit $$code; }

## examples: check the syntax of examples/; needs Packer 1.7 or later and Ansible on PATH
examples:
	packer fmt -check -diff examples/graviton
	packer validate -syntax-only examples/graviton
	ansible-playbook --syntax-check -i localhost, examples/graviton/kafka.yml

## fresh-debian: the README's commands on new Debian 12 and 13, as root (ARGS="--suite trixie 'make quick'")
fresh-debian:
	ci/fresh-debian $(ARGS)

## tutorial: rewrite the output in docs/tutorial/first-failover.md from a real run
tutorial: build
	$(GO) test -timeout 1h -count 1 -run TestTutorial ./test/e2e/tutorial -update

## timeline: redraw docs/images/timeline.svg from a run of the demo
timeline: build
	$(TOOL) demo --events bin/demo.jsonl
	$(GO) run ./ci/timeline <bin/demo.jsonl >bin/timeline.svg
	mv bin/timeline.svg docs/images/timeline.svg

## proof-table: how closely the bundles in dist/ reproduce their releases; needs jq
proof-table:
	@ci/proof-table $(dir $(wildcard dist/*/proof.json))
