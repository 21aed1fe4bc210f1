# Runs the long tests once a week, and before a release.
# Each shard (a group of tests) gets its own runner. See test/README.md.
name: test-all
on:
  schedule:
    - cron: "23 2 * * 6"
  workflow_dispatch:
  workflow_call:
permissions:
  contents: read
jobs:
  shard:
    strategy:
      fail-fast: false
      matrix:
        target:
          - test-pipeline
          - test-backports
          - test-scala
          - test-maven
          - test-hosts
          - test-sentinel
          - test-deploy
          - test-images
          - test-smoke
          - test-emulation
          - test-patch
          - test-mutants
          - test-upstream
          - test-broker
          - test-guard
          - test-operate
          - test-principals
          - test-minimal
          - test-upgrade
          - test-stock
          - test-by-hand
          - test-elect
          - test-promotion
          - test-refusal
          - test-lost-start
          - test-compaction
          - test-absence
          - test-stopped
          - test-false-stops
          - test-scenarios
          - test-layout
          - test-routine
          - test-integrations
          - test-failover
          - test-failback
          - test-ledger
          - test-elections-kraft
          - test-elections-zk
          - test-drills
          - test-fencing
          - test-exhaustive
          - test-fuzz
          # These are not part of 'make test-all'.
          - lab EVIDENCE=bin/evidence TARGETS=4.1.0-kraft-full
          - lab EVIDENCE=bin/evidence TARGETS=3.9.2-kraft-full
          - lab EVIDENCE=bin/evidence TARGETS=3.9.2-zk-full
          - evidence-minimal EVIDENCE=bin/evidence
          - experiment-exactly-once experiment-mirrormaker
          - test-upstream ARGS=-every-release TIMEOUT=2h
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0 # test-upgrade builds an earlier commit
      - uses: actions/setup-go@b7ad1dad31e06c5925ef5d2fc7ad053ef454303e # v7.0.0
        with:
          go-version-file: ci/go-version
      - uses: actions/setup-java@b6effb05e454b25005698d916606bdc6ffcbf961 # v5.7.0
        with:
          distribution: temurin
          java-version: "17"
      - uses: actions/cache@0057852bfaa89a56745cba8c7296529d2fc39830 # v4.3.0
        with:
          path: |
            ~/.m2/repository
            ~/.cache/observer-patch
          key: inputs-${{ runner.arch }}-shard-${{ strategy.job-index }}-${{ hashFiles('versions.lock') }} # a key is written only once
          restore-keys: inputs-${{ runner.arch }}-
      - name: Test as root, because containers, Kerberos and fault injection need it
        run: sudo -E env "PATH=$PATH" "HOME=$HOME" make ${{ matrix.target }}
      - name: Let the cache read what root wrote
        if: always()
        run: sudo chown -R "$USER" ~/.m2 ~/.cache bin evidence
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        if: failure() || cancelled() # a job that exceeds its time is cancelled
        with:
          name: test-events-${{ strategy.job-index }}
          # The logs of the tests, and the histories from which a scenario's or an experiment's verdict was computed.
          path: |
            bin/test/events
            bin/test/histories
            bin/evidence
            evidence/experiments
