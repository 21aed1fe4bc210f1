# Dependabot proposes new versions. 'make test' and 'make vuln' run on each proposal.
version: 2
updates:
  - package-ecosystem: gomod
    directories: [/, /ci/tools]
    schedule:
      interval: weekly
    groups:
      go:
        update-types: [minor, patch]
  - package-ecosystem: github-actions
    directories: [/, /examples/graviton/.github/workflows]
    schedule:
      interval: weekly
    groups:
      actions:
        patterns: ["*"]
