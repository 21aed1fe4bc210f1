# The sentinel checks every week that the patch still works. It builds all supported Kafka versions on amd64 and arm64,
# patches upstream's tarballs and images, and tries new Kafka versions and trunk.
#
# It maintains one issue that lists the failures, and one pull request that adds the new versions that work. A
# successful run closes the issue. docs/maintain/anchors.md lists the required repository settings.
name: sentinel
on:
  schedule:
    - cron: "17 3 * * 1"
  workflow_dispatch:
permissions:
  contents: read
concurrency:
  group: sentinel
jobs:
  watch:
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
          key: inputs-${{ runner.arch }}-${{ hashFiles('versions.lock') }}
      - name: Watch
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

  # Builds from upstream's git tags with upstream's own Gradle build. --source git prevents the fallback to Maven.
  apply:
    strategy:
      fail-fast: false
      matrix:
        target: [3.6.2-zk, 3.7.1-zk, 3.8.1-zk, 3.9.1-zk, 3.7.1-kraft, 4.0.0-kraft, 4.1.0-kraft]
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 60
    env:
      TARGET: ${{ matrix.target }}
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
      - name: Apply
        shell: bash
        run: |
          mkdir report
          make build GO_COMMAND=go 2>&1 | tee report/apply.log
          bin/observer-patch apply --version "${TARGET%-*}" --mode "${TARGET#*-}" --source git 2>&1 |
            tee report/apply.log
      - name: Report
        if: failure()
        run: |
          mkdir -p report
          printf '## apply %s failed\n\n' "$TARGET" > report/report.md
          tail -n 30 report/apply.log | sed 's/^/    /' >> report/report.md
          if [ -f "dist/$TARGET-gradle.log" ]; then cp "dist/$TARGET-gradle.log" report; fi
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        if: always() # a green rerun must replace the failed attempt's report, which would keep the issue open
        with:
          name: report-apply-${{ matrix.target }}
          path: report
          overwrite: true
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: bundle-${{ matrix.target }}
          path: dist/${{ matrix.target }}
          overwrite: true

  # Upstream's tarballs and images need their own test, because they are compiled separately from the Maven artifacts
  # and contain different libraries.
  downloads:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
        release: [3.7.1, 3.9.2, 4.1.0, latest] # 3.7 is the first with an image
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    defaults:
      run:
        shell: bash
    env:
      RELEASE: ${{ matrix.release }}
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
      - name: Build
        id: build
        run: |
          mkdir report
          {
            ci/prerequisites containers
            make build GO_COMMAND=go
            bin/observer-patch apply --no-gradle "$RELEASE"
          } 2>&1 | tee report/build.log
          echo "KAFKA=$(bin/observer-patch versions --version "$RELEASE" -o json | jq -r '.[0].version')" >> "$GITHUB_ENV"
      - name: A broker from upstream's archive
        run: ci/sentinel-downloads tarball bin/observer-patch dist/* "$KAFKA" 2>&1 | tee report/tarball.log
      - name: A broker from upstream's image
        if: ${{ !cancelled() && steps.build.outcome == 'success' }}
        run: ci/sentinel-downloads image bin/observer-patch dist/* "$KAFKA" 2>&1 | tee report/image.log
      - name: Report
        if: failure()
        run: |
          printf '## The downloads of %s failed on %s\n\n' "$RELEASE" "$RUNNER_ARCH" > report/report.md
          tail -v -n 20 report/*.log | sed 's/^/    /' >> report/report.md
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        if: always()
        with:
          name: report-downloads-${{ matrix.runner }}-${{ matrix.release }}
          path: report
          overwrite: true

  discover:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    permissions:
      actions: write # to start the tests of the pull request
      contents: write
      pull-requests: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: actions/setup-go@b7ad1dad31e06c5925ef5d2fc7ad053ef454303e # v7.0.0
        with:
          go-version-file: ci/go-version
      - uses: actions/setup-java@b6effb05e454b25005698d916606bdc6ffcbf961 # v5.7.0
        with:
          distribution: temurin
          java-version: "17"
      - name: Build and verify new Kafka versions
        run: |
          make build GO_COMMAND=go
          bin/observer-patch sentinel discover --data . --add --until proof --out report/releases
      - name: Update the tables of native libraries and of supported versions
        if: ${{ !cancelled() }}
        run: |
          git diff --quiet versions.lock && exit
          TIER=all go test ./internal/jvm/jar -run ReleaseNatives -update
          make regenerate GO_COMMAND=go
      - name: New advisories
        if: ${{ !cancelled() }}
        run: bin/observer-patch sentinel advisories --data . --add >> report/releases/report.md
      - name: Every tag is at its locked commit
        if: ${{ !cancelled() }}
        run: bin/observer-patch sentinel tags --data . --add >> report/releases/report.md 2>&1
      - name: Every tag builds
        if: ${{ !cancelled() }}
        run: bin/observer-patch apply --no-gradle all --source git
      - name: Open a pull request with the versions that work and the advisories
        if: ${{ !cancelled() }}
        env:
          GH_TOKEN: ${{ github.token }}
        run: ci/sentinel-pull-request report/releases/report.md
      # A failure on trunk is only a warning. The report is written outside report/, so that it does not open the issue.
      - name: Trunk, as an early warning
        if: always()
        run: >-
          bin/observer-patch sentinel discover --ref trunk --out trunk ||
          echo "::warning title=Trunk::The next Kafka version may need work; see the summary of this job."
      - name: Summary
        if: always()
        run: |
          for f in report/releases/report.md trunk/report.md; do
            if [ -f "$f" ]; then cat "$f" >> "$GITHUB_STEP_SUMMARY"; fi
          done
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        if: always()
        with:
          name: report-discover
          path: report
          overwrite: true
          if-no-files-found: error

  issue:
    needs: [watch, apply, downloads, discover]
    # A manual run on another branch says nothing about the default branch.
    if: >-
      !cancelled() &&
      (github.event_name == 'schedule' || github.ref_name == github.event.repository.default_branch)
    runs-on: ubuntu-24.04
    permissions:
      actions: read # to list the failed steps
      contents: read
      issues: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: actions/download-artifact@d3f86a106a0bac45b974a628896c90dbdf5c8093 # v4.3.0
        continue-on-error: true # open the issue even if no job wrote a report
        with:
          path: reports
          pattern: report-*
      - name: Open, update or close the issue
        env:
          GH_TOKEN: ${{ github.token }}
          RUN_URL: ${{ github.server_url }}/${{ github.repository }}/actions/runs/${{ github.run_id }}
          WATCH: ${{ needs.watch.result }}
          APPLY: ${{ needs.apply.result }}
          DOWNLOADS: ${{ needs.downloads.result }}
          DISCOVER: ${{ needs.discover.result }}
        run: >-
          ci/sentinel-issue reports "$RUN_URL"
          "watch=$WATCH" "apply=$APPLY" "downloads=$DOWNLOADS" "discover=$DISCOVER"
