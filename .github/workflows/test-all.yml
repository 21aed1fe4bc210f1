# The long suites, every week. See test/README.md.
name: test-all
on:
  schedule:
    - cron: "23 2 * * 6"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  test-all:
    strategy:
      fail-fast: false
      matrix:
        target:
          - test-all
          # The two suites of which test-all runs a part. The scenarios have deadlines, and need a runner to themselves.
          - suite NAME=robustness ARGS=-every-scenario
          - suite NAME=patch ARGS='-run UpstreamSuite -every-release'
    runs-on: ubuntu-24.04
    timeout-minutes: 350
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
      - name: Test as root, because containers, Kerberos and the attacks of the tests need it
        run: sudo -E env "PATH=$PATH" "HOME=$HOME" make ${{ matrix.target }}
      - name: Let the cache read what root wrote
        if: always()
        run: sudo chown -R "$USER" ~/.m2 ~/.cache bin
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: test-events-${{ strategy.job-index }}
          path: bin/test/events
