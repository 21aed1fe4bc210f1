# Looks for known vulnerabilities in libraries. Runs on a schedule too, because new ones are published every day.
name: vuln
on:
  push:
  pull_request:
  schedule:
    - cron: "41 4 * * *"
permissions:
  contents: read
jobs:
  vuln:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: actions/setup-go@b7ad1dad31e06c5925ef5d2fc7ad053ef454303e # v7.0.0
        with:
          go-version-file: ci/go-version
      - run: make vuln GO_COMMAND=go
