# CI on every push runs the same make target as a developer.
name: test
on:
  push:
    branches: ["**"]
  pull_request:
  workflow_call: # release.yml, for tags
  workflow_dispatch: # ci/sentinel-pull-request
permissions:
  contents: read
concurrency:
  group: test-${{ github.ref }}
  cancel-in-progress: true
jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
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
        run: sudo -E env "PATH=$PATH" "HOME=$HOME" .ci/run
      - name: Let the cache read what root wrote
        if: always()
        run: sudo chown -R "$USER" ~/.m2 ~/.cache
