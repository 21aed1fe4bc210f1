# A tag such as v0.1.0 publishes the tool and, for each Kafka release without a listed open CVE, an image.
# The secret SIGNING_KEY is the ECDSA key that signs both: ssh-keygen -t ecdsa -N '' -f signing_key
# The jobs that have this key use only GitHub's own actions, pinned by commit, and no shared cache.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  test:
    uses: ./.github/workflows/test.yml

  # The evidence counts as fresh because it matches outputs.lock, so every target must really build those jars.
  matrix:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: actions/setup-go@b7ad1dad31e06c5925ef5d2fc7ad053ef454303e # v7.0.0
        with:
          go-version-file: go.mod
          cache: false
      - uses: actions/setup-java@b6effb05e454b25005698d916606bdc6ffcbf961 # v5.7.0
        with:
          distribution: temurin
          java-version: "17"
      - run: make matrix GO_COMMAND=go

  release:
    needs: [test, matrix]
    permissions:
      contents: write
    outputs:
      kafka: ${{ steps.list.outputs.kafka }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: actions/setup-go@b7ad1dad31e06c5925ef5d2fc7ad053ef454303e # v7.0.0
        with:
          go-version-file: go.mod
          cache: false
      - uses: actions/setup-java@b6effb05e454b25005698d916606bdc6ffcbf961 # v5.7.0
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
      - name: List the Kafka releases that have an upstream image, and no listed open CVE
        id: list
        shell: bash
        run: |
          kafka=$(bin/release/observer-patch-linux-amd64 versions --version '>=3.7' -o json |
            jq -c 'map(select(.advisories.open == []) | .version)')
          echo "kafka=$kafka" >> "$GITHUB_OUTPUT"
      - name: Publish the release
        run: |
          ssh-keygen -y -f "$RUNNER_TEMP/key" > bin/release/signing_key.pub
          gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes bin/release/*

  # One job per image: a failure blocks neither the release nor the other images, and can be rerun alone.
  image:
    needs: release
    if: needs.release.outputs.kafka != '[]'
    permissions:
      contents: read
      packages: write
    strategy:
      fail-fast: false
      matrix:
        kafka: ${{ fromJSON(needs.release.outputs.kafka) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    env:
      GH_TOKEN: ${{ github.token }}
      KAFKA: ${{ matrix.kafka }}
    steps:
      - uses: actions/setup-java@b6effb05e454b25005698d916606bdc6ffcbf961 # v5.7.0
        with:
          distribution: temurin
          java-version: "17"
      - name: Download the released binaries
        run: |
          gh release download "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" \
            --pattern observer-patch-linux-amd64 --pattern observer-patch-linux-arm64
          chmod +x observer-patch-linux-*
      - name: Publish the image in the release's default mode, which includes ZooKeeper on 3.x
        env:
          SIGNING_KEY: ${{ secrets.SIGNING_KEY }}
        run: |
          (umask 077 && echo "$SIGNING_KEY" > "$RUNNER_TEMP/key")
          echo "$GH_TOKEN" | docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin
          cat > observer-patch.yaml <<EOF
          kafka: $KAFKA
          gradle: false
          image:
            base: docker.io/apache/kafka:$KAFKA
            push: ghcr.io/${GITHUB_REPOSITORY_OWNER,,}/kafka-observer:$KAFKA-${GITHUB_REF_NAME#v}
          EOF
          ./observer-patch-linux-amd64 release --sign "$RUNNER_TEMP/key"
