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
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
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
          key: inputs-${{ runner.arch }}-test-${{ hashFiles('versions.lock') }} # a key is written only once
          restore-keys: inputs-${{ runner.arch }}-
      - name: Test as root, because containers, Kerberos and fault injection need it
        run: sudo -E env "PATH=$PATH" "HOME=$HOME" .ci/run
      - name: Let the cache read what root wrote
        if: always()
        run: sudo chown -R "$USER" ~/.m2 ~/.cache
