# The rarely used targets. The Makefile includes this file.

LAB = bin/observer-lab
# The targets lab, soak and evidence-PART store their results here, and skip runs that are already recorded.
EVIDENCE ?= evidence
# Runs one of the long suites with its log. Clusters use tmpfs, because slow disks stall brokers.
LONG_TEST = TIER=all $(GO) test -timeout 0 -count 1 -v
ON_TMPFS  = TMPDIR=$${TMPDIR:-/dev/shm}

.PHONY: test-ci test-race test-all bench evidence release
.PHONY: build-lab regenerate relock matrix suite drills lab soak soak-watch experiment throughput mutation upstream-tests \
  evidence-lock scenarios vuln examples timeline

## test-ci: what CI adds: the tutorial, simulated incidents, a few cluster tests, the tests of the lab, and tests that need root
test-ci:
	$(call install-for-tests,tests containers promtool)
	$(WITH_GO) ci/test ci $(ARGS)

## test-race: the quick tests of the concurrent packages, with the race detector
test-race:
	ci/prerequisites tests >/dev/null
	$(WITH_GO) ci/test race $(ARGS)

## test-all: every tier and shard in turn, which takes hours; run it again to resume after an interruption
test-all:
	ci/test-all test test-ci test-race $(SHARDS:%=test-%)

## bench: how long builds, status, watch, switchover, protect and the broker's observer check take
# Users run the tool with the default garbage collection.
bench: export TIER = bench
bench: GOGC = 100
bench: GOMEMLIMIT = off
bench: build
	ci/prerequisites gradle >/dev/null
	ci/bench $(TOOL) $(OBSERVERCTL) $(GO)
	$(GO) test -timeout 1h -run '^$$' -bench Fallback -benchtime 3x ./test/bench/release
	@echo "After Kafka's own build has failed, apply may take 15 s longer than with --source maven."
	$(GO) test -timeout 1h -run '^$$' -bench Release -benchtime 1x ./test/bench/release
	@echo 'The limits are 3 s for an unchanged recipe, and 1.2 times the duration of "image" for a new base.'
	$(GO) test -timeout 1h -run '^$$' -bench 'Repeated|AllVersions' -benchtime 1x ./test/bench/release
	@echo 'A repeated apply may take 0.1 times as long as the first, and a repeated push 0.25 times.'
	$(GO) test -timeout 1h -run '^$$' -bench DemoUp -benchtime 1x ./test/e2e/tutorial
	@echo 'The limits for demo up are 45 s and 3 GB.'
	ci/bench-watch $(OBSERVERCTL) $(GO)
	$(GO) test -timeout 1h -run '^$$' -bench 'ObserverCheck|IdleFetch|Fencing' -benchtime 1x ./test/patch
	$(LONG_TEST) -run TestSwitchover ./test/e2e/operate >bin/switchover.log
	@echo 'Switchovers on four local brokers, under traffic. The limit is 5 s.'
	@grep 'partitions led from' bin/switchover.log
	ci/prerequisites tests >/dev/null
	$(LONG_TEST) -run TestReadme/kraft ./test/e2e/minimal >bin/minimal.log
	@echo 'Two zones and the active controller are silent. After the ISR has shrunk, the limits are 11 s with watch, and 3 s with policy on.'
	@grep 'writes resumed' bin/minimal.log
	$(GO) test -timeout 1h -count 1 -v ./test/bench/failover -measure >bin/failover.log
	@grep -e '^|' -e '^The bound' bin/failover.log
	$(GO) test -timeout 1h -count 1 -v -run TestResumeTime ./test/bench/resume -measure >bin/resume.log
	@grep -e '^|' -e 'SKIP' bin/resume.log
	ci/prerequisites clients >/dev/null
	$(LONG_TEST) -run TestClientsLeave ./test/e2e/fencing >bin/clients.log
	@echo 'From the end of a failover by lease, with default client settings. The limit is 30 s.'
	@grep -e '^ *|' -e 'SKIP' bin/clients.log
	$(LONG_TEST) -run TestQuorumRecovery ./test/e2e/quorum >bin/quorum.log
	@echo "From the start of 'quorum recover', with 1 of 3 controllers and Kafka's default timeouts. The limit is 30 s."
	@grep 'first acknowledgment after' bin/quorum.log
	$(GO) test -timeout 1h -count 1 -v -run TestPlanningTime ./test/bench/layout -measure >bin/layout.log
	@grep -e '^|' -e '^The bound' bin/layout.log
	$(GO) test -timeout 1h -count 1 -v -run TestProtectLatency ./test/bench/protect -measure >bin/protect.log
	@grep -e '^|' -e '^The bound' -e 'SKIP' bin/protect.log

## evidence: record the test results that a release requires, and complete outputs.lock; takes hours, and resumes if interrupted
# evidence-lock runs in a separate make, because the later steps need a binary that embeds the new outputs.lock.
evidence:
	$(MAKE) evidence-lock GO_COMMAND=$(GO)
	parts=$$($(LAB) parts) && $(MAKE) --jobs=1 --keep-going $$parts GO_COMMAND=$(GO)
	$(MAKE) regenerate GO_COMMAND=$(GO)
	$(LAB) recheck --fresh evidence

## release: binaries, SBOMs and packages in bin/release; requires 'make evidence' (make release SIGN=KEY)
release: build-lab
	$(LAB) recheck --fresh evidence
	$(GO) test -count 1 -run StoredResultListsEveryMutant ./test/patch
	@[ -z "$$(git status --porcelain)" ] || { echo 'A release is built from HEAD. Commit the evidence and all other changes first.' >&2; exit 1; }
	ci/prerequisites release >/dev/null
	PATH="$(CURDIR)/bin/tools:$$($(GO) env GOROOT)/bin:$$PATH" ci/build-twice $(SIGN)

## binary-arm64: both programs for arm64 hosts, and for 'image --with-observerctl' (binary-amd64 likewise)
binary-%:
	GOOS=linux GOARCH=$* $(GO) build $(STAMP) -o $(TOOL)-linux-$* ./cmd/observer-patch
	GOOS=linux GOARCH=$* $(GO) build $(STAMP) -o $(OBSERVERCTL)-linux-$* ./cmd/observerctl

## build-lab: the fault injection binary, bin/observer-lab
build-lab:
	$(GO) build -ldflags "-X main.stamp=$(COMMIT)" -o $(LAB) ./test/cmd/observer-lab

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
	$(ON_TMPFS) $(LONG_TEST) -cpu 1 -run '^Test(Model|MinimalProfile)' ./test/robustness/drill \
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
TARGETS ?= 4.1.0-kraft-full 4.1.0-kraft-minimal 4.4.0-kraft-full 3.9.2-kraft-full 3.9.2-zk-full 3.7.1-zk-full 3.7.1-zk-minimal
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

## throughput: compare patched and stock brokers, in 30 minutes; writes evidence/ (JARS=minimal, full, or stock as a control)
throughput:
	$(ON_TMPFS) $(LONG_TEST) -run ProducerThroughput ./test/bench/throughput -jars $(or $(JARS),minimal) -update $(ARGS)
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
