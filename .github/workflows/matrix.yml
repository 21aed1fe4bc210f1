# Builds and verifies every supported target on amd64 and arm64. Its inputs are pinned, so it runs only when they change.
name: matrix
on:
  push:
    branches: [main]
    paths: ["anchors/**", "patches/**", versions.yaml, versions.lock]
  pull_request:
    paths: ["anchors/**", "patches/**", versions.yaml, versions.lock]
  workflow_dispatch:
permissions:
  contents: read
concurrency:
  group: matrix-${{ github.ref }}
  cancel-in-progress: true
jobs:
  build:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
        part: [1, 2, 3, 4, 5, 6, 7, 8, 9, 10]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 180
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
          key: inputs-${{ runner.arch }}-matrix-${{ strategy.job-index }}-${{ hashFiles('versions.lock') }} # a key is written only once
          restore-keys: inputs-${{ runner.arch }}-
      - name: Build and verify
        env:
          PART: ${{ matrix.part }}
        run: |
          make build GO_COMMAND=go
          bin/observer-patch sentinel --until whole --shard "$PART/10" --out report
      - name: Summary
        if: always()
        run: if [ -f report/report.md ]; then cat report/report.md >> "$GITHUB_STEP_SUMMARY"; fi
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        if: always()
        with:
          name: report-${{ matrix.runner }}-${{ matrix.part }}
          path: report
          overwrite: true
          if-no-files-found: error

  tags:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-go@b7ad1dad31e06c5925ef5d2fc7ad053ef454303e # v7.0.0
        with:
          go-version-file: ci/go-version
      - uses: actions/setup-java@b6effb05e454b25005698d916606bdc6ffcbf961 # v5.7.0
        with:
          distribution: temurin
          java-version: "17"
      - name: Every tag builds
        run: |
          make build GO_COMMAND=go
          bin/observer-patch apply --no-gradle all --profile all --source git
