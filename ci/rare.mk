# The rarely used targets. The Makefile includes this file.

LAB = bin/observer-lab
# The targets lab, soak and evidence-PART store their results here, and skip runs that are already recorded.
EVIDENCE ?= evidence
# Runs one of the long suites with its log. Clusters use tmpfs, because slow disks stall brokers.
LONG_TEST = TIER=all $(GO) test -timeout 0 -count 1 -v
ON_TMPFS  = TMPDIR=$${TMPDIR:-/dev/shm}

.PHONY: build-lab regenerate relock matrix suite drills lab soak soak-watch experiment throughput mutation upstream-tests \
  evidence-lock scenarios vuln examples timeline

## binary-arm64: both programs for arm64 hosts, and for 'image --with-observerctl' (binary-amd64 likewise)
binary-%:
	GOOS=linux GOARCH=$* $(GO) build $(STAMP) -o $(TOOL)-linux-$* ./cmd/observer-patch
	GOOS=linux GOARCH=$* $(GO) build $(STAMP) -o $(OBSERVERCTL)-linux-$* ./cmd/observerctl

## build-lab: the fault injection binary, bin/observer-lab
build-lab:
	stamp=$$($(WITH_GO) $(GO) run ./ci/labstamp) && $(GO) build -ldflags "$$stamp" -o $(LAB) ./test/cmd/observer-lab

## regenerate: the second half of 'make update', which is enough if the patch has not changed
# -short and the empty TIER skip the long tests, which would record new evidence with -update. test/docs runs last,
# because the documentation quotes files that the other packages generate.
USES_GOLDEN = {{range .TestImports}}{{.}} {{end}}{{range .XTestImports}}{{.}} {{end}}{{.ImportPath}}
regenerate:
	imports=$$($(GO) list -f '$(USES_GOLDEN)' ./...) && $(GO) test -short -vet=off $$(echo "$$imports" | \
	  awk '/framework\/golden / && $$NF !~ /test\/docs$$/ { print $$NF }') -update
	TIER= $(GO) test -vet=off -run Generated ./test/docs -update

# Building the patch for every Kafka version.

## relock: build and verify every target, and rewrite its entry in outputs.lock
relock: build
	ci/relock $(TOOL)

## matrix: build and verify every target, and compare it with outputs.lock; fails if a required entry is missing. Needs JDK 17
matrix: build
	$(TOOL) sentinel --require-locked --out bin/matrix $(ARGS)

# Long tests with their logs, or with more seeds.

## suite: one directory of test/, with its long tests and their logs (make suite NAME=e2e/monitoring ARGS="-run Rules")
suite:
	$(call install-for-tests,gradle tests containers kerberos promtool prometheus sbom clients interop arm64 spin faketime)
	$(LONG_TEST) ./test/$(or $(NAME),$(error specify a directory of test/, for example NAME=e2e/monitoring)) $(ARGS)

## drills: simulate random incidents, and follow the advice of 'observerctl status' (make drills COUNT=1000 SEED=7)
drills:
	$(ON_TMPFS) $(LONG_TEST) -cpu 1 -run TestModel ./test/robustness/drill \
	  -seed $(or $(SEED),0) -drills $(or $(COUNT),100000) $(ARGS)

# The steps of 'make evidence', as defined in test/evidence/inventory/required.go. Each step skips existing results.

## evidence-lock: build the required targets that are missing from outputs.lock for the current patch, and add them. Needs JDK 17
evidence-lock: build-lab
	$(LAB) lock

## evidence-matrix: run all fault scenarios on 4.1.0; likewise evidence-minimal, -watch, -zookeeper and -soak
evidence-%: build-lab
	$(ON_TMPFS) $(LAB) record $* --out "$(EVIDENCE)"

## mutation: break each edit of the patch in turn, and require that a test fails; writes evidence/
mutation:
	$(LONG_TEST) -run HookMutants ./test/patch -update $(ARGS)
	$(MAKE) regenerate GO_COMMAND=$(GO)

## upstream-tests: upstream's own tests of every patched file, on both profiles; writes evidence/ (ARGS=-every-release)
upstream-tests:
	$(LONG_TEST) -run 'UpstreamSuite$$' ./test/patch -update $(ARGS)
	$(MAKE) regenerate GO_COMMAND=$(GO)

# Measurements that a release does not require.

## scenarios: fault scenarios S1 to S8 on the working tree; writes bin/scenarios (VERSION=3.9.2 ARGS="--mode zk --profile full")
scenarios: build build-lab
	rm -rf bin/scenarios-dist
	$(TOOL) apply --no-gradle --version $(VERSION) --out bin/scenarios-dist $(ARGS)
	$(ON_TMPFS) $(LAB) run S1 S2 S3 S4 S5 S6 S7 S8 --version $(VERSION) --dist bin/scenarios-dist \
	  --out bin/scenarios $(ARGS)

## lab: all fault scenarios on all TARGETS, in about three hours (make lab TARGETS=3.9.2-zk-full EVIDENCE=bin/evidence)
TARGETS ?= 4.1.0-kraft-full 4.1.0-kraft-minimal 4.3.1-kraft-full 3.9.2-kraft-full 3.9.2-zk-full 3.7.1-zk-full 3.7.1-zk-minimal
lab: build-lab
	$(ON_TMPFS) $(LAB) record $(TARGETS) --out "$(EVIDENCE)"

## soak: two hours of random faults, five minutes per seed (make soak EVIDENCE=bin/evidence MINUTES=60 SEED=7)
soak: build build-lab
	$(TOOL) apply --no-gradle --version $(VERSION) --profile all --out dist
	$(ON_TMPFS) $(LAB) run S16 --resume --version $(VERSION) --profile full --out "$(EVIDENCE)" \
	  --seed $(or $(SEED),1) --seeds $$(( ($(or $(MINUTES),120) + 4) / 5 )) --seconds 300

## soak-watch: 30 minutes of random faults against watch, on the default profile (make soak-watch EVIDENCE=bin/evidence)
soak-watch: build build-lab
	$(TOOL) apply --no-gradle --version $(VERSION) --out dist
	$(ON_TMPFS) $(LAB) run S35 --resume --version $(VERSION) --out "$(EVIDENCE)" \
	  --seed $(or $(SEED),1) --seconds $$(( $(or $(MINUTES),30) * 60 ))

## experiment: NAME=comparison, clients, latency, fetches, failover, topologies, mirrormaker, exactly-once or replication; writes evidence/
experiment: experiment-$(or $(NAME),name-is-missing)

experiment-%: build build-lab
	$(TOOL) apply --no-gradle --version $(VERSION) --profile all --out dist
	$(WITH_GO) $(ON_TMPFS) $(LAB) experiment $* --version $(VERSION) --out evidence/experiments
	$(MAKE) regenerate GO_COMMAND=$(GO)

## throughput: compare patched and stock brokers, in an hour; writes evidence/ (ARGS="-series 30")
throughput:
	$(ON_TMPFS) $(LONG_TEST) -run ProducerThroughput ./test/bench/throughput -series 12 -update $(ARGS)
	$(MAKE) regenerate GO_COMMAND=$(GO)

# Everything else.

## vuln: known vulnerabilities in the libraries that are used; needs Go's vulnerability database, which CI can reach
vuln:
	@$(GO_TOOL) govulncheck ./... || { code=$$?; \
	  [ $$code -eq 3 ] || echo 'NOT CHECKED for known vulnerabilities, see above. Run this on a machine that can reach the database' >&2; exit $$code; }

## examples: check the syntax of examples/; needs Packer 1.7 or later and Ansible on PATH
examples:
	packer fmt -check -diff examples/graviton
	packer validate -syntax-only examples/graviton
	ansible-playbook --syntax-check -i localhost, examples/graviton/kafka.yml

## timeline: redraw docs/images/timeline.svg from a run of the demo
timeline: build
	$(TOOL) demo --events bin/demo.jsonl
	$(GO) run ./ci/timeline <bin/demo.jsonl >bin/timeline.svg
	mv bin/timeline.svg docs/images/timeline.svg
