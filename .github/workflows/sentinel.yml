# The sentinel checks every week what can change without a commit here. It checks the anchors and tags of all supported
# Kafka versions, builds and starts the most used ones, patches upstream's tarballs and images, and tries new versions
# and trunk. matrix.yml builds all other targets when the patch changes.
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
defaults:
  run:
    shell: bash
jobs:
  anchors:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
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
      - uses: actions/cache@0057852bfaa89a56745cba8c7296529d2fc39830 # v4.3.0
        with:
          path: ~/.m2/repository # Central throttles hosted runners; versions.lock verifies these files
          key: maven-anchors-${{ hashFiles('versions.lock') }}
          restore-keys: maven-anchors-
      - run: ci/sentinel-step build make build GO_COMMAND=go
      - name: The patch applies to every version, in both profiles
        run: bin/observer-patch sentinel --until generate --out report/anchors
      - name: Summary
        if: always()
        run: ci/sentinel-summary report >> "$GITHUB_STEP_SUMMARY"
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        if: always() # a green rerun must replace the failed attempt's report, which would keep the issue open
        with:
          name: report-anchors
          path: report
          overwrite: true

  # Builds from upstream's git tags with upstream's own Gradle build. --source git prevents the fallback to Maven.
  apply:
    strategy:
      fail-fast: false
      matrix:
        target: [3.6.2-zk, 3.7.1-zk, 3.8.1-zk, 3.9.1-zk, 3.7.1-kraft, 4.0.0-kraft, 4.1.0-kraft, latest-kraft]
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 90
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
      - uses: actions/cache@0057852bfaa89a56745cba8c7296529d2fc39830 # v4.3.0
        with:
          path: ~/.m2/repository # Central throttles hosted runners; versions.lock verifies these files
          key: maven-apply-${{ matrix.target }}-${{ hashFiles('versions.lock') }}
          restore-keys: maven-apply-${{ matrix.target }}-
      - run: ci/sentinel-step build make build GO_COMMAND=go
      - name: Apply
        run: >-
          ci/sentinel-step apply
          bin/observer-patch apply --version "${TARGET%-*}" --mode "${TARGET#*-}" --profile all --source git
      - name: Smoke test
        run: ci/sentinel-smoke bin/observer-patch dist
      - name: Keep Gradle's logs
        if: failure()
        run: find dist -maxdepth 1 -name '*-gradle.log' -exec cp {} report \;
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        if: always() # a green rerun must replace the failed attempt's report, which would keep the issue open
        with:
          name: report-apply-${{ matrix.target }}
          path: report
          overwrite: true
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: bundle-${{ matrix.target }}
          path: |
            dist/*-minimal
            dist/*-full
          overwrite: true

  # Upstream's tarballs and images need their own test, because they are compiled separately from the Maven artifacts
  # and contain different libraries.
  downloads:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
        release: [3.7.1, 4.1.0, latest] # 3.7 is the first with an image
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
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
      - uses: actions/cache@0057852bfaa89a56745cba8c7296529d2fc39830 # v4.3.0
        with:
          path: ~/.m2/repository # Central throttles hosted runners; versions.lock verifies these files
          key: maven-downloads-${{ runner.arch }}-${{ matrix.release }}-${{ hashFiles('versions.lock') }}
          restore-keys: maven-downloads-${{ runner.arch }}-${{ matrix.release }}-
      - run: ci/sentinel-step build make build GO_COMMAND=go
      - name: Apply
        id: apply
        run: |
          ci/sentinel-step containers ci/prerequisites containers
          ci/sentinel-step apply bin/observer-patch apply --no-gradle "$RELEASE"
          echo "KAFKA=$(bin/observer-patch versions --version "$RELEASE" -o json | jq -r '.[0].version')" >> "$GITHUB_ENV"
      - name: Brokers from upstream's archive
        run: ci/sentinel-step tarball ci/sentinel-downloads tarball bin/observer-patch dist/* "$KAFKA"
      - name: Brokers from upstream's image
        if: ${{ !cancelled() && steps.apply.outcome == 'success' }}
        run: ci/sentinel-step image ci/sentinel-downloads image bin/observer-patch dist/* "$KAFKA"
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        if: always() # a green rerun must replace the failed attempt's report, which would keep the issue open
        with:
          name: report-downloads-${{ matrix.runner }}-${{ matrix.release }}
          path: report
          overwrite: true

  # This job starts brokers of versions that nobody has reviewed, so it may not write to the repository.
  discover:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    outputs:
      smoke: ${{ steps.smoke.outcome }}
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
      - run: ci/sentinel-step build make build GO_COMMAND=go
      - name: Build and verify new Kafka versions
        run: |
          bin/observer-patch versions -o json > known.json
          bin/observer-patch sentinel discover --data . --add --until proof --out report/releases
      - name: Update the tables of native libraries and of supported versions
        if: ${{ !cancelled() }}
        run: |
          git diff --quiet versions.lock && exit
          ci/sentinel-step natives env TIER=all go test ./internal/jvm/jar -run ReleaseNatives -update
          ci/sentinel-step tables make regenerate GO_COMMAND=go
      - name: New advisories
        if: ${{ !cancelled() }}
        run: ci/sentinel-step advisories bin/observer-patch sentinel advisories --data . --add
      - name: Every tag is at its locked commit
        if: ${{ !cancelled() }}
        run: ci/sentinel-step tags bin/observer-patch sentinel tags --data . --add
      # The changes are stored before any broker has run, so that it cannot influence them.
      - name: Collect the changes
        if: ${{ !cancelled() }}
        run: |
          mkdir changes
          git diff --binary > changes/changes.diff
          cat report/releases/report.md report/advisories.log report/tags.log > changes/description.md
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        if: ${{ !cancelled() }}
        with:
          name: changes
          path: changes
          overwrite: true
      - name: Brokers of the new versions pass the smoke test
        id: smoke
        if: ${{ !cancelled() }}
        run: |
          bin/observer-patch --data . versions -o json |
            jq -r --slurpfile known known.json 'map(.version) - ($known[0] | map(.version)) | .[]' > added
          [ -s added ] || exit 0
          ci/sentinel-step apply xargs -a added bin/observer-patch --data . apply --no-gradle --profile all
          ci/sentinel-smoke bin/observer-patch dist --data .
      # A failure on trunk is only a warning. The report is written outside report/, so that it does not open the issue.
      - name: Trunk, as an early warning
        if: always()
        run: >-
          bin/observer-patch sentinel discover --ref trunk --out trunk ||
          echo "::warning title=Trunk::The next Kafka version may need work; see the summary of this job."
      - name: Summary
        if: always()
        run: ci/sentinel-summary report trunk >> "$GITHUB_STEP_SUMMARY"
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        if: always() # a green rerun must replace the failed attempt's report, which would keep the issue open
        with:
          name: report-discover
          path: report
          overwrite: true

  propose:
    needs: [discover]
    if: ${{ !cancelled() && needs.discover.outputs.smoke == 'success' }}
    runs-on: ubuntu-24.04
    permissions:
      actions: write # to start the tests of the pull request
      contents: write
      pull-requests: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: actions/download-artifact@d3f86a106a0bac45b974a628896c90dbdf5c8093 # v4.3.0
        with:
          name: changes
          path: changes
      - name: Open a pull request with the versions that work and the advisories
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          git apply --allow-empty --exclude='ci/*' changes/changes.diff
          ci/sentinel-step pull-request ci/sentinel-pull-request changes/description.md
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        if: always() # a green rerun must replace the failed attempt's report, which would keep the issue open
        with:
          name: report-propose
          path: report
          overwrite: true

  issue:
    needs: [anchors, apply, downloads, discover, propose]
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
          ANCHORS: ${{ needs.anchors.result }}
          APPLY: ${{ needs.apply.result }}
          DOWNLOADS: ${{ needs.downloads.result }}
          DISCOVER: ${{ needs.discover.result }}
          PROPOSE: ${{ needs.propose.result }}
        run: >-
          ci/sentinel-issue reports "$RUN_URL"
          "anchors=$ANCHORS" "apply=$APPLY" "downloads=$DOWNLOADS" "discover=$DISCOVER" "propose=$PROPOSE"
