# The long suites. The Makefile includes this file.
#
# A test joins a shard with tier.Shard. The shards do not depend on each other, and each must stay under 30 minutes on
# two slow cores. Most of them need root. ARGS passes flags to 'go test': make test-broker ARGS='-run TestKRaft'

## test-pipeline: builds with Gradle and its sandbox, and the comparison with upstream's jars
## test-backports: builds with extra patches to Java sources
## test-scala: builds with extra patches that require more Scala sources to be compiled
## test-maven: Maven 3.6 and 3.9 behind a mirror with a login, set up as in common CI templates
## test-hosts: builds with the oldest and newest supported tools, as other users, and with the sandboxes of older kernels
## test-sentinel: the weekly workflow, drifted anchors and their repair
## test-deploy: installation, tarballs, signed releases, and builds behind a mirror or without a network
## test-images: images and recipes in podman, with a real registry
## test-smoke: the smoke command on broken artifacts that must fail, and on unusual ones that must pass
## test-emulation: images of the other architecture, which start under emulation
## test-patch: the patch on other Kafka versions, every prefix of the series, and the model of the lease
## test-mutants: break each hook of the patch in turn, and require that a test fails
## test-upstream: Kafka's own tests on the patched jars
## test-broker: the patch on real brokers: configuration, routine changes and upgrades
## test-guard: the truncation guard on real brokers: saved records and returning replicas
## test-operate: status, promotion and salvage on real brokers
## test-principals: the commands as five users with different ACLs, on real brokers
## test-minimal: the README, from stock brokers with data through the loss of two zones, and back to stock jars
## test-upgrade: from the programs and jars of commit 6387a758, with an open election, to today's and back to stock jars
## test-stock: new topics survive with an observer whatever they survive on stock brokers
## test-by-hand: the manual procedures of the minimal profile: observer.ids with sshd, lost records and elections
## test-promotion: second failures on real brokers: a promoted observer loses records, a leader goes silent, settings are invalid
## test-elect: elections on the minimal profile, by an operator who obeys status
## test-refusal: replicas keep committed records through elections, promotions and restarts, on real brokers
## test-lost-start: replicas keep the segments that a leader has lost, and delete those that it has deleted
## test-compaction: compaction neither hides a loss nor takes keys out of an elected log
## test-absence: replicas that were away notice a loss, do not stop falsely, and miss no tombstones or aborts
## test-stopped: a stopped replica through restarts, moves and damaged files, until accept-loss releases it
## test-false-stops: no replica stops during random failures that lose no records, on real brokers under load
## test-scenarios: the fault scenarios that run observerctl, on real brokers
## test-layout: protect, drain and switchover on real brokers, and the demo
## test-routine: the runbook's rolling restart and random routine changes, on real brokers under load
## test-integrations: Prometheus, TLS and SASL including Kerberos, Kafka Streams and Connect
## test-failover: the loss of a site on real brokers, as applications see it
## test-failback: the printed commands lead from an incident back to the original cluster, on real brokers
## test-ledger: transactions and consumer groups of five client libraries that keep running through three kinds of failover
## test-elections-kraft: elections on the minimal profile while Java and librdkafka applications keep running
## test-elections-zk: the same with ZooKeeper
## test-drills: the drills on real brokers, including one with Kafka's default settings
## test-fencing: leases while clients reach both sites, and the recovery of the controller quorum
## test-exhaustive: the tests that sample their inputs, with more seeds and Kafka versions, and very large clusters on the model
## test-fuzz: every fuzz target, with 5,000 inputs
SHARDS = pipeline backports scala maven hosts sentinel deploy images smoke emulation patch mutants upstream broker guard operate principals minimal upgrade stock by-hand promotion elect refusal lost-start compaction absence stopped false-stops scenarios layout routine integrations failover failback ledger elections-kraft elections-zk drills fencing exhaustive fuzz

# The groups of ci/prerequisites that each shard needs.
test-pipeline:     PREREQUISITES = gradle
test-backports:    PREREQUISITES = gradle
test-scala:        PREREQUISITES =
test-maven:        PREREQUISITES =
test-hosts:        PREREQUISITES = hosts conda interop
test-sentinel:     PREREQUISITES = gradle tests
test-deploy:       PREREQUISITES = gradle sbom
test-images:       PREREQUISITES = tests containers interop arm64 sbom
test-smoke:        PREREQUISITES = containers conda
test-emulation:    PREREQUISITES = tests containers arm64
test-patch:        PREREQUISITES = tests spin
test-broker:       PREREQUISITES = tests clients
test-guard:        PREREQUISITES = tests clients
test-operate:      PREREQUISITES = tests
test-principals:   PREREQUISITES =
test-minimal:      PREREQUISITES = tests
test-upgrade:      PREREQUISITES =
test-stock:        PREREQUISITES =
test-by-hand:      PREREQUISITES = tests sshd
test-promotion:    PREREQUISITES =
test-elect:        PREREQUISITES =
test-refusal:      PREREQUISITES =
test-lost-start:   PREREQUISITES =
test-compaction:   PREREQUISITES =
test-absence:      PREREQUISITES =
test-stopped:      PREREQUISITES =
test-false-stops:  PREREQUISITES =
test-scenarios:    PREREQUISITES = tests
test-layout:       PREREQUISITES = tests
test-routine:      PREREQUISITES = tests
test-integrations: PREREQUISITES = kerberos promtool prometheus
test-failover:     PREREQUISITES = tests
test-failback:     PREREQUISITES = tests
test-ledger:       PREREQUISITES = tests python
test-elections-kraft test-elections-zk: PREREQUISITES = tests python
test-drills:       PREREQUISITES = tests
test-fencing:      PREREQUISITES = tests clients faketime
test-exhaustive:   PREREQUISITES = gradle

.PHONY: $(SHARDS:%=test-%)
$(SHARDS:%=test-%): test-%:
	$(call install-for-tests,$(PREREQUISITES))
	$(WITH_GO) ci/test $* $(ARGS)
