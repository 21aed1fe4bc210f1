# Runs the long tests once a week. Each shard (a group of tests) gets its own runner. See test/README.md.
name: test-all
on:
  schedule:
    - cron: "23 2 * * 6"
  workflow_dispatch:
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
          - test-maven
          - test-sentinel
          - test-deploy
          - test-images
          - test-emulation
          - test-patch
          - test-mutants
          - test-upstream
          - test-broker
          - test-guard
          - test-operate
          - test-layout
          - test-routine
          - test-integrations
          - test-failover
          - test-drills
          - test-fencing
          - test-exhaustive
          - test-fuzz
          # These are not part of 'make test-all'.
          - lab EVIDENCE=bin/evidence TARGETS=4.1.0-kraft
          - lab EVIDENCE=bin/evidence TARGETS=3.9.2-kraft
          - lab EVIDENCE=bin/evidence TARGETS=3.9.2-zk
          - evidence-minimal EVIDENCE=bin/evidence
          - experiment-exactly-once experiment-mirrormaker
          - test-upstream ARGS=-every-release TIMEOUT=2h
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: "17"
      - uses: actions/cache@v4
        with:
          path: |
            ~/.m2/repository
            ~/.cache/observer-patch
          key: inputs-${{ runner.arch }}-${{ hashFiles('versions.lock') }}
      - name: Test as root, because containers, Kerberos and fault injection need it
        run: sudo -E env "PATH=$PATH" "HOME=$HOME" make ${{ matrix.target }}
      - name: Let the cache read what root wrote
        if: always()
        run: sudo chown -R "$USER" ~/.m2 ~/.cache bin
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: test-events-${{ strategy.job-index }}
          path: bin/test/events
