# observer-patch for upstream Kafka. Two targets do all the set-up: kafka and test.

VERSION ?= 4.1.0
ARGS    ?=
# lab and soak store their runs here, and skip those that are already there.
EVIDENCE ?= evidence

# Resolved when first used: installs what is missing and prints the Go command.
GO = $(or $(GO_COMMAND),$(eval GO_COMMAND := $(shell ci/prerequisites))$(GO_COMMAND),$(error ci/prerequisites failed, see above))
STAMP = -ldflags "-X main.stamp=$(shell git rev-parse --short=12 HEAD 2>/dev/null)$(shell git diff --quiet HEAD -- ':!evidence' 2>/dev/null || echo -dirty)"
TOOL  = bin/observer-patch
LAB   = bin/observer-lab
# Go's cache then serves every clone, and programs and logs have no path of the machine.
export GOFLAGS += -trimpath
# Go's tools, and the tests, collect garbage less often: a third less processor time.
export GOGC ?= 1000
export GOMEMLIMIT ?= 1GiB

ifeq ($(origin version),command line)
$(error write VERSION=$(version), in capital letters)
endif

define CONTAINER_TEST
$(GO) test -tags container -timeout 2h -count 1 -v -run $(1) ./test/e2e/container -tool "$(CURDIR)/$(TOOL)" -release $(VERSION) -bundle "$(CURDIR)/bin/jars/$(VERSION)-kraft"
endef

.PHONY: help race cover fuzz gradle kafka test quick build jars lint vuln unit cluster-test login-test controllers matrix check checkstyle lab soak histories bench upstream-tests mutation image-test throughput arm64 release docs clean

## kafka: run 'apply' for a release, into dist/ (make kafka VERSION=4.1.0)
kafka: build gradle
	$(TOOL) apply --version '$(VERSION)' $(ARGS)

## help: list the targets
help:
	@sed -n 's/^## //p' Makefile | awk -F ': ' '{ printf "%-15s %s\n", $$1, substr($$0, length($$1) + 3) }'

## gradle: install the pinned Gradle, unless PATH has a recent one
gradle:
	@ci/prerequisites gradle >/dev/null

## test: everything that CI runs. Clusters mostly wait for something; the others use that time
# Both halves run at normal priority: under nice, one would starve on a busy machine.
test: build gradle
	$(MAKE) lint check alerts-test unit race GO_COMMAND=$(GO) & \
	$(MAKE) cluster-test image-test login-test GO_COMMAND=$(GO); clusters=$$?; wait $$! && exit $$clusters

## build: the binary, in bin/
build:
	CGO_ENABLED=0 $(GO) build $(STAMP) -o $(TOOL) ./cmd/observer-patch

## binary-arm64: the tool for arm64; 'image' puts it into arm64 images (binary-amd64 likewise)
binary-%:
	CGO_ENABLED=0 GOOS=linux GOARCH=$* $(GO) build $(STAMP) -o $(TOOL)-linux-$* ./cmd/observer-patch

# The cluster and image tests run the jars that this test builds with 'apply' and Gradle.
jars: build gradle
	$(GO) test -tags cluster -timeout 2h -count 1 -run TestApplyFromGit ./internal/cli -jars "$(CURDIR)/bin/jars" -release $(VERSION)

## lint: golangci-lint (layers included), actionlint and a tidy go.mod
lint:
	ci/prerequisites lint >/dev/null
	PATH="$$($(GO) env GOROOT)/bin:$$PATH" GOGC=200 GOMEMLIMIT=3GiB bin/tools/golangci-lint run
	$(GO) tool actionlint
	$(GO) mod tidy -diff

## vuln: known vulnerabilities in the libraries that are used; needs Go's vulnerability database, which CI can reach
vuln:
	@$(GO) tool govulncheck ./... || { code=$$?; \
	  [ $$code -eq 3 ] || echo 'NOT CHECKED for known vulnerabilities, see above. GOVULNDB can name a mirror of the database' >&2; exit $$code; }

## check: the patch applies to every release and mode
check: build
	$(TOOL) check all --mode all

## checkstyle: upstream's own checkstyle on patched trees (make checkstyle GIT=URL)
checkstyle: build
	ci/checkstyle $(TOOL) $(GIT)

## unit: all Go tests that need no cluster
# lint has vetted the code. Some of the tests wait, hence three packages at a time on two cores.
unit: gradle
	ci/prerequisites tests >/dev/null
	$(GO) test -vet=off -p 3 -timeout 2h ./...

## race: the concurrent packages under the race detector
CONCURRENT = cluster/kafka cluster/operate jvm/toolchain lab/cluster lab/history lab/traffic pipeline/compile \
  safefs/outdir sentinel upstream/cache upstream/maven upstream/source
race:
	ci/prerequisites tests >/dev/null
	CGO_ENABLED=1 $(GO) test -race -short -vet=off -timeout 2h $(addprefix ./internal/,$(CONCURRENT))

## cover: statement coverage of the unit tests, in bin/coverage.html (make cover PACKAGES=./internal/patch/...)
PACKAGES ?= ./internal/...
cover: gradle
	ci/prerequisites tests >/dev/null
	mkdir -p bin
	$(GO) test -vet=off -timeout 2h -coverpkg $(PACKAGES) -coverprofile bin/coverage.out $(PACKAGES)
	$(GO) tool cover -html bin/coverage.out -o bin/coverage.html
	$(GO) tool cover -func bin/coverage.out | tail -n 1

## fuzz: run every fuzz target (make fuzz FUZZTIME=5m)
FUZZTIME ?= 30s
fuzz:
	ci/fuzz $(GO) $(FUZZTIME)

## quick: tests of pure logic, in seconds
quick:
	$(GO) test -short ./internal/patch/anchor ./internal/pipeline/drift ./internal/cluster/operate ./internal/patch ./internal/cluster/placement ./internal/upstream/release

## cluster-test: install, operate and break real clusters, with jars built here; about six minutes on a quiet machine
cluster-test: jars
	$(GO) test -tags cluster -timeout 2h -count 1 ./test/e2e/smoke/... -jars "$(CURDIR)/bin/jars" -release $(VERSION)
	$(BROKER_TEST) -run TestCore
	$(REAL_DRILLS) -seed 0 -drills 3

.PHONY: drills real-drills
DRILL_TEST  = TMPDIR=$${TMPDIR:-/dev/shm} $(GO) test -timeout 0 -count 1 -v ./test/robustness/drill
BUNDLE     ?= $(CURDIR)/bin/jars/$(VERSION)-kraft
REAL_DRILLS = $(DRILL_TEST) -tags cluster -run TestRealBrokers -release $(VERSION) -bundle "$(abspath $(BUNDLE))"

## drills: follow the advice of status and elect in random incidents, on the model (make drills COUNT=1000 SEED=7)
drills:
	$(DRILL_TEST) -cpu 1 -run TestModel -seed $(or $(SEED),0) -drills $(or $(COUNT),100000) $(ARGS)

## real-drills: the same on real brokers; BUNDLE=DIR uses existing jars (make real-drills COUNT=10 SEED=7)
real-drills: $(if $(filter file,$(origin BUNDLE)),jars)
	$(REAL_DRILLS) -seed $(or $(SEED),0) -drills $(or $(COUNT),100) $(ARGS)

## broker-test: the broker patch on real clusters: saved records, gauges, two sites, ZooKeeper; needs root
.PHONY: broker-test
BROKER_TEST = $(GO) test -tags cluster -timeout 2h -count 1 ./test/e2e/brokertest -release $(VERSION) \
  -bundle "$(CURDIR)/bin/jars/$(VERSION)-kraft"
broker-test: jars
	$(TOOL) build 3.9.2 --out bin/zk-jars
	$(BROKER_TEST) -v -zk-release 3.9.2 -zk-bundle "$(CURDIR)/bin/zk-jars/3.9.2-both" $(ARGS)

## compatibility-test: Kafka Streams and Connect lose two zones, in about three minutes; BUNDLE=DIR uses existing jars
.PHONY: compatibility-test
compatibility-test: build $(if $(filter file,$(origin BUNDLE)),jars)
	$(GO) test -tags cluster -timeout 1h -count 1 -parallel 2 -v ./test/e2e/compatibility -release $(VERSION) \
	  -tool "$(CURDIR)/$(TOOL)" -bundle "$(abspath $(BUNDLE))" $(ARGS)

## alerts-test: check the Prometheus rules and run their unit tests
.PHONY: alerts-test monitoring-test
alerts-test:
	ci/prerequisites promtool >/dev/null
	promtool check config --lint-fatal monitoring/prometheus.yaml
	promtool test rules monitoring/alerts_test.yaml

## monitoring-test: fire every alert, with Prometheus scraping a real cluster; BUNDLE=DIR uses existing jars
monitoring-test: build $(if $(filter file,$(origin BUNDLE)),jars)
	ci/prerequisites prometheus >/dev/null
	$(GO) test -tags cluster,monitoring -timeout 1h -count 1 -v -run TestMonitoring ./test/e2e/brokertest \
	  -release $(VERSION) -tool "$(CURDIR)/$(TOOL)" -bundle "$(abspath $(BUNDLE))"

## image-test: put patched jars into a Kafka image, start it in a real container, produce and consume
image-test: jars
	ci/prerequisites containers >/dev/null || true # without containers the test says what it did not test
	$(call CONTAINER_TEST,PatchedImageRuns)

## interop-test: push an image to a real registry, and read it with crane, cosign and trivy; BUNDLE=DIR uses existing jars
.PHONY: interop-test
interop-test: build $(if $(filter file,$(origin BUNDLE)),jars)
	ci/prerequisites interop >/dev/null
	PATH="$(CURDIR)/bin/tools:$$PATH" $(GO) test -tags interop -count 1 -v -run Interop ./internal/deploy/image \
	  -tool "$(CURDIR)/$(TOOL)" -bundle "$(abspath $(BUNDLE))"

## login-test: compare TLS and SASL with Kafka's Java client, on a real broker (ARGS="-inputs 500000 -seed 7")
login-test:
	ci/prerequisites kerberos >/dev/null
	$(GO) test -tags cluster -timeout 2h -count 1 -run SecurityProtocol ./internal/cluster/kafka $(ARGS)

## fresh-debian: the README's commands on new Debian 12 and 13, as root (ARGS="--suite trixie 'make quick'")
.PHONY: fresh-debian
fresh-debian:
	ci/fresh-debian $(ARGS)

## controllers: lose and recover the controller quorum, as docs/controllers.md describes
controllers:
	ci/controllers 3.9.2 static 3 1
	ci/controllers 3.9.2 static 5 2
	ci/controllers 3.9.2 static 3 0
	ci/controllers 4.1.0 dynamic 3 1
	ci/controllers 4.1.0 dynamic 5 2
	ci/controllers 4.1.0 dynamic 3 0

## matrix: build and prove every target, and compare it with outputs.lock; an unlocked target fails. Needs JDK 17
matrix: build
	$(TOOL) sentinel --require-locked --out bin/matrix $(ARGS)

## relock: build and prove every target, and rewrite its entry in outputs.lock
.PHONY: relock
relock: build
	ci/relock $(TOOL)

## extra-patches: build and verify a change to every source file, and to COUNT single files per release; about an hour
.PHONY: extra-patches
extra-patches: gradle
	$(GO) test -tags extra -timeout 6h -count 1 -v -run ExtraPatch ./internal/pipeline -seed $(or $(SEED),1) -files $(or $(COUNT),10) $(ARGS)

## build-lab: the fault injection binary, bin/observer-lab
.PHONY: build-lab
build-lab:
	CGO_ENABLED=0 $(GO) build $(STAMP) -o $(LAB) ./test/cmd/observer-lab

## lab: the fault matrix, in several hours; completes evidence/ (to repeat all of it: make lab EVIDENCE=bin/evidence)
lab: build build-lab
	ci/lab $(TOOL) "$(EVIDENCE)"

## experiment: NAME=latency, failover, topologies, mirrormaker, exactly-once or replication; writes evidence/
.PHONY: experiment
experiment: build build-lab
	$(TOOL) build --version $(VERSION) --out dist
	TMPDIR=$${TMPDIR:-/dev/shm} $(LAB) experiment $(NAME) --version $(VERSION) --out evidence/experiments
	$(MAKE) regenerate

## soak: two hours of random faults, five minutes per seed; completes evidence/ (make soak EVIDENCE=bin/evidence MINUTES=60 SEED=7)
soak: build build-lab
	ci/soak $(TOOL) "$(EVIDENCE)" $(VERSION) $(or $(MINUTES),120) $(or $(SEED),1)

## histories: random histories of one partition on three releases (make histories COUNT=1000000 SEED=7); make test plays a few
histories:
	$(GO) test -tags mutation -timeout 0 -count 1 -parallel 3 -v -run "TestController/./Histories|RandomHistories|Defects" ./test/patch -histories $(or $(COUNT),3400000) -seed $(or $(SEED),$(shell date +%s))

## upstream-tests: upstream's own tests of every patched file, on patched jars; writes evidence/upstream-tests.md
upstream-tests:
	$(GO) test -tags upstream -timeout 3h -count 1 -v -run UpstreamSuite ./test/patch -update
	$(MAKE) regenerate

## throughput: patched against stock brokers, in half an hour; writes evidence/throughput.md (ARGS="-series 30")
throughput: build
	$(TOOL) build --version $(VERSION) --mode kraft --out dist
	TMPDIR=$${TMPDIR:-/dev/shm} TIER=all $(GO) test -timeout 2h -count 1 -v ./test/bench/throughput -dist "$(CURDIR)/dist" -release $(VERSION) -series 12 -update $(ARGS)
	$(MAKE) regenerate

## mutation: break each hook in turn, and require that a test fails; resumes from bin/mutations; writes evidence/mutation.md
mutation:
	$(GO) test -tags mutation -timeout 3h -count 1 -v -run HookMutants ./test/patch -mutations "$(CURDIR)/bin/mutations" -update $(ARGS)
	$(MAKE) regenerate

## arm64: patch an image for amd64 and arm64 at once, and start both, one of them under emulation
arm64: jars binary-arm64
	ci/prerequisites containers arm64 >/dev/null
	$(call CONTAINER_TEST,TwoPlatformsRun)

## examples: check the syntax of examples/; needs Packer 1.7 or later and Ansible on PATH
.PHONY: examples
examples:
	packer fmt -check -diff examples/graviton
	packer validate -syntax-only examples/graviton
	ansible-playbook --syntax-check -i localhost, examples/graviton/kafka.yml

## update: after any change, relock the targets that 'make test' builds, and rewrite golden files, pages and figures
.PHONY: update regenerate
update: build
	$(TOOL) build 3.9.2 4.1.0 --out bin/update --update-outputs-lock outputs.lock
	$(MAKE) regenerate GO_COMMAND=$(GO)

## regenerate: the second half of 'make update', which is enough if the patch has not changed
# -short, and the empty TIER, keep out the long suites, which would measure and store new evidence with -update.
# test/docs runs last, because it quotes what the others write.
USES_GOLDEN = {{range .TestImports}}{{.}} {{end}}{{range .XTestImports}}{{.}} {{end}}{{.ImportPath}}
regenerate:
	$(GO) test -short -vet=off $$($(GO) list -f '$(USES_GOLDEN)' ./... | \
	  awk '/framework\/golden / && $$NF !~ /test\/docs$$/ { print $$NF }') -update
	TIER= $(GO) test -vet=off -run Generated ./test/docs -update

## docs: the pages as a site with search, in bin/site; a broken link is an error
docs:
	ci/prerequisites docs >/dev/null
	python3 -m venv bin/venv
	bin/venv/bin/pip install -q zensical==0.1.6
	bin/venv/bin/zensical build --clean --strict

## bench: how long builds, status, watch, switchover and the broker's observer check take, measured in one run
bench: build gradle
	ci/bench $(TOOL) $(GO)
	ci/bench-watch $(TOOL) $(GO)
	$(GO) test -tags bench -timeout 1h -count 1 -v -run ObserverCheckSpeed ./test/patch
	$(TOOL) build $(VERSION) --mode kraft --out bin/bench >/dev/null
	$(GO) test -tags cluster -count 1 -v -run KRaft/TwoSites ./test/e2e/smoke -jars "$(CURDIR)/bin/bench" -release $(VERSION) >bin/bench/switchover.log
	@echo 'Switchovers on four local brokers, under traffic. The bound is 5 s.'; grep 'partitions led from' bin/bench/switchover.log

## release: static binaries, SBOMs, Debian and RPM packages of HEAD in bin/release, built twice and compared (make release SIGN=KEY)
release: build-lab
	$(LAB) recheck --fresh evidence
	ci/prerequisites release >/dev/null
	PATH="$(CURDIR)/bin/tools:$$($(GO) env GOROOT)/bin:$$PATH" ci/build-twice $(SIGN)

.PHONY: timeline proof-table
## timeline: redraw docs/images/timeline.svg from a run of the demo
timeline: build
	$(TOOL) demo --events bin/demo.jsonl.zst
	$(GO) run ./ci/timeline bin/demo.jsonl.zst >bin/timeline.svg
	mv bin/timeline.svg docs/images/timeline.svg

## proof-table: the figures of docs/internals/proof-measured.md, from the bundles in dist/; needs jq
proof-table:
	@ci/proof-table $(dir $(wildcard dist/*/proof.json))

## clean: remove bin/ and dist/
clean:
	rm -rf bin dist
