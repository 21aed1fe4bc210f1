# Builds, tests and publishes the image that observer-patch.yaml describes, on the newest base image. Then commits
# observer-patch.lock, and reports outdated components. See README.md.
name: weekly
on:
  schedule:
    - cron: "17 5 * * 1"
  push:
    branches: [main]
  workflow_dispatch:
permissions:
  contents: read
env:
  TOOL_REPOSITORY: PASTE-THE-URL-OF-OBSERVER-PATCH
  TOOL_COMMIT: PASTE-A-REVIEWED-COMMIT
  OSV_URL: https://api.osv.dev
concurrency: release
defaults:
  run:
    shell: bash
jobs:
  # This job executes the image, so it has no secrets, and runs on a runner of its own.
  test:
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 60
    outputs:
      lock: ${{ steps.lock.outputs.lock }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false # Gradle could read the token
      - uses: actions/setup-java@b6effb05e454b25005698d916606bdc6ffcbf961 # v5.7.0
        with:
          distribution: corretto
          java-version: "21"
      - name: Build observer-patch
        id: tool
        run: |
          if [[ ! $TOOL_COMMIT =~ ^[0-9a-f]{40}$ ]]; then
            echo "TOOL_COMMIT is '$TOOL_COMMIT'; set it to the full ID of a commit" >&2
            exit 1
          fi
          git init --quiet "$RUNNER_TEMP/tool"
          cd "$RUNNER_TEMP/tool"
          git fetch --depth 1 "$TOOL_REPOSITORY" "$TOOL_COMMIT"
          git checkout --quiet "$TOOL_COMMIT"
          make build
          echo "$PWD/bin" >> "$GITHUB_PATH"
      # The lock has the image's digest. It is handed on before the image has run.
      - name: Build the image
        id: lock
        run: |
          ./download-kafka
          observer-patch release --update --no-push
          echo "lock=$(gzip < observer-patch.lock | base64 --wrap=0)" >> "$GITHUB_OUTPUT"
      - name: Smoke test
        id: smoke
        timeout-minutes: 20 # if the whole job timed out instead, the next steps would not run
        run: |
          mkdir "$RUNNER_TEMP/smoke"
          TMPDIR=$RUNNER_TEMP/smoke observer-patch smoke dist/image.tar 2>&1 | tee "$RUNNER_TEMP/smoke/output.txt"
      - name: Keep the logs of a failed smoke test
        if: ${{ failure() }}
        uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: smoke-test
          path: ${{ runner.temp }}/smoke
          if-no-files-found: ignore
      # After a failure, the second job does not run, but the image that was published earlier still needs its report.
      - name: Report new versions and CVEs
        id: sentinel
        if: ${{ failure() }}
        run: |
          git restore observer-patch.lock || rm -f observer-patch.lock
          observer-patch sentinel recipe --osv-url "$OSV_URL" | tee -a "$GITHUB_STEP_SUMMARY"

  release:
    needs: test
    permissions:
      contents: write
      id-token: write
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false # Gradle could read the token
      - uses: actions/setup-java@b6effb05e454b25005698d916606bdc6ffcbf961 # v5.7.0
        with:
          distribution: corretto
          java-version: "21"
      - name: Build observer-patch
        id: tool
        run: |
          if [[ ! $TOOL_COMMIT =~ ^[0-9a-f]{40}$ ]]; then
            echo "TOOL_COMMIT is '$TOOL_COMMIT'; set it to the full ID of a commit" >&2
            exit 1
          fi
          git init --quiet "$RUNNER_TEMP/tool"
          cd "$RUNNER_TEMP/tool"
          git fetch --depth 1 "$TOOL_REPOSITORY" "$TOOL_COMMIT"
          git checkout --quiet "$TOOL_COMMIT"
          make build
          echo "$PWD/bin" >> "$GITHUB_PATH"
      # Upstream's Gradle build runs third-party code, so it runs before the signing key and the registry credentials
      # are available. Without --update, the command fails unless the image has the digest that was tested.
      - name: Build the image again
        id: build
        env:
          LOCK: ${{ needs.test.outputs.lock }}
        run: |
          ./download-kafka
          echo "$LOCK" | base64 --decode | gunzip > observer-patch.lock
          observer-patch release --no-push
      - uses: aws-actions/configure-aws-credentials@61815dcd50bd041e203e49132bacad1fd04d2708 # v5.1.1
        with:
          role-to-assume: ${{ vars.AWS_ROLE }}
          aws-region: ${{ vars.AWS_REGION }}
      - name: Log in to ECR
        env:
          REGISTRY: ${{ vars.REGISTRY }}
        run: aws ecr get-login-password | docker login "${REGISTRY:?set this variable}" --username AWS --password-stdin
      # This compiles nothing: it takes the jars that this runner has just built.
      - name: Sign and publish
        id: publish
        env:
          SIGNING_KEY: ${{ secrets.SIGNING_KEY }}
        run: |
          trap 'rm -f "$RUNNER_TEMP/key"' EXIT
          (umask 077 && echo "${SIGNING_KEY:?add this secret}" > "$RUNNER_TEMP/key")
          unset SIGNING_KEY
          observer-patch release --sign "$RUNNER_TEMP/key"
      - name: Commit the lock
        id: commit
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          git add observer-patch.lock
          if ! git diff --cached --quiet; then
            git -c user.name='github-actions[bot]' -c user.email='41898282+github-actions[bot]@users.noreply.github.com' \
              commit --message "Lock the published image"
            git -c credential.helper='!gh auth git-credential' push
          fi
      # The pinned observer-patch knows only the CVEs up to its commit, so query OSV for newer CVEs.
      - name: Report new versions and CVEs
        id: sentinel
        if: ${{ !cancelled() }}
        run: observer-patch sentinel recipe --osv-url "$OSV_URL" | tee -a "$GITHUB_STEP_SUMMARY"
