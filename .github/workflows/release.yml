# A tag such as v0.1.0 publishes the two programs and their packages. Users build their own jars and images.
# The secret SIGNING_KEY is the ECDSA key that signs them: ssh-keygen -t ecdsa -N '' -f signing_key
# The job that has this key uses only GitHub's own actions, pinned by commit, and no shared cache.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  test:
    uses: ./.github/workflows/test.yml

  # The results in evidence/ do not depend on the Go code, so the shards must test it.
  shards:
    uses: ./.github/workflows/test-all.yml

  # The results in evidence/ count as up to date if they match outputs.lock. This job checks that every target still
  # builds the jars in outputs.lock.
  matrix:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: actions/setup-go@b7ad1dad31e06c5925ef5d2fc7ad053ef454303e # v7.0.0
        with:
          go-version-file: ci/go-version
          cache: false
      - uses: actions/setup-java@b6effb05e454b25005698d916606bdc6ffcbf961 # v5.7.0
        with:
          distribution: temurin
          java-version: "17"
      - uses: actions/cache@0057852bfaa89a56745cba8c7296529d2fc39830 # v4.3.0
        with:
          path: ~/.m2/repository # Central throttles hosted runners; versions.lock verifies these files
          key: maven-release-${{ hashFiles('versions.lock') }}
          restore-keys: maven-release-
      - run: make matrix GO_COMMAND=go

  release:
    needs: [test, shards, matrix]
    permissions:
      contents: write
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: actions/setup-go@b7ad1dad31e06c5925ef5d2fc7ad053ef454303e # v7.0.0
        with:
          go-version-file: ci/go-version
          cache: false
      - uses: actions/setup-java@b6effb05e454b25005698d916606bdc6ffcbf961 # v5.7.0
        with:
          distribution: temurin
          java-version: "17"
      - run: make vuln GO_COMMAND=go
      - name: Write the signing key
        env:
          SIGNING_KEY: ${{ secrets.SIGNING_KEY }}
        run: |
          umask 077
          echo "${SIGNING_KEY:?add this secret to the repository}" > "$RUNNER_TEMP/key"
      - run: make release SIGN="$RUNNER_TEMP/key" GO_COMMAND=go
      - name: Publish the release
        run: |
          ssh-keygen -y -f "$RUNNER_TEMP/key" > bin/release/signing_key.pub
          gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes bin/release/*
