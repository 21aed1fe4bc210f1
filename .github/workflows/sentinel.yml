# The weekly sentinel: the whole matrix on amd64 and arm64, and upstream's new releases and trunk.
# One issue lists the failures, and one pull request adds the new releases that work. Each run updates them.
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
        part: [1, 2, 3, 4, 5, 6]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 180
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
      - name: Watch
        env:
          PART: ${{ matrix.part }}
        run: |
          make build GO_COMMAND=go
          bin/observer-patch sentinel --whole --shard "$PART/6" --out report
      - name: Summary
        if: always()
        run: if [ -f report/report.md ]; then cat report/report.md >> "$GITHUB_STEP_SUMMARY"; fi
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: report-${{ matrix.runner }}-${{ matrix.part }}
          path: report
          if-no-files-found: error

  # The whole pipeline on upstream's tags, with upstream's own Gradle build. --source git rules out the fallback.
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
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: "17"
      - name: Apply
        shell: bash
        run: |
          make build GO_COMMAND=go
          bin/observer-patch apply --version "${TARGET%-*}" --mode "${TARGET#*-}" --source git 2>&1 | tee apply.log
      - name: Report
        if: failure()
        run: |
          mkdir report
          { printf '## apply %s failed\n\n' "$TARGET"; tail -n 30 apply.log | sed 's/^/    /'; } > report/report.md
          if [ -f "dist/$TARGET-gradle.log" ]; then cp "dist/$TARGET-gradle.log" report; fi
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: report-apply-${{ matrix.target }}
          path: report
      - uses: actions/upload-artifact@v4
        with:
          name: bundle-${{ matrix.target }}
          path: dist/${{ matrix.target }}

  discover:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    permissions:
      contents: write
      pull-requests: write
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: "17"
      - name: New releases, built and proven
        run: |
          make build GO_COMMAND=go
          bin/observer-patch sentinel discover --data . --add --steps build,proof --out report/releases
      - name: A pull request with the releases that work
        if: always()
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          if git diff --quiet; then exit 0; fi
          git config user.name "github-actions[bot]"
          git config user.email "41898282+github-actions[bot]@users.noreply.github.com"
          git switch -C new-releases
          git commit -am "Add the releases that upstream published"
          git push --force origin new-releases
          gh pr view new-releases --json state --jq .state | grep -q OPEN ||
            gh pr create --head new-releases --title "New Kafka releases" --body-file report/releases/report.md
      - name: Trunk, before it is a release
        if: always()
        run: bin/observer-patch sentinel discover --ref trunk --out report/trunk
      - name: Summary
        if: always()
        run: |
          for f in report/releases/report.md report/trunk/report.md; do
            if [ -f "$f" ]; then cat "$f" >> "$GITHUB_STEP_SUMMARY"; fi
          done
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: report-discover
          path: report
          if-no-files-found: error

  issue:
    needs: [watch, apply, discover]
    if: always() && contains(needs.*.result, 'failure')
    runs-on: ubuntu-24.04
    permissions:
      contents: read
      issues: write
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with:
          path: reports
          pattern: report-*
      - name: Open the issue, or update the one that is open
        env:
          GH_TOKEN: ${{ github.token }}
          RUN_URL: ${{ github.server_url }}/${{ github.repository }}/actions/runs/${{ github.run_id }}
        run: ci/sentinel-issue reports "$RUN_URL"
