name: fuzz
on:
  schedule:
    - cron: "41 4 * * 3"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  fuzz:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - run: ci/fuzz 5m
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: failing-inputs
          path: internal/**/testdata/fuzz
