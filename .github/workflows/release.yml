# A tag such as v0.1.0 publishes the tool and, for every Kafka release from 3.7.0 on, an image with observers.
# The secret SIGNING_KEY is the ECDSA key that signs both: ssh-keygen -t ecdsa -N '' -f signing_key
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: write
  packages: write
jobs:
  release:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: "17"
      - name: Write the signing key
        env:
          SIGNING_KEY: ${{ secrets.SIGNING_KEY }}
        run: |
          umask 077
          echo "${SIGNING_KEY:?add this secret to the repository}" > "$RUNNER_TEMP/key"
      - run: make release SIGN="$RUNNER_TEMP/key" GO_COMMAND=go
      - name: Publish images
        run: |
          echo "$GH_TOKEN" | docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin
          tool=bin/release/observer-patch-linux-amd64
          $tool build --version '>=3.7' --mode kraft --sign "$RUNNER_TEMP/key"
          for bundle in dist/*-kraft; do
            kafka=$(basename "$bundle" -kraft)
            $tool image "$bundle" --base "docker.io/apache/kafka:$kafka" --sign "$RUNNER_TEMP/key" \
              --push "ghcr.io/${GITHUB_REPOSITORY_OWNER,,}/kafka-observer:$kafka-${GITHUB_REF_NAME#v}"
          done
      - name: Publish the release
        run: |
          ssh-keygen -y -f "$RUNNER_TEMP/key" > bin/release/signing_key.pub
          gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes bin/release/*
