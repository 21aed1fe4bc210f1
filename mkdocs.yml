# The site of the pages in docs/; see 'make docs'.
site_name: observer-patch
site_description: Observer replicas for Apache Kafka
docs_dir: docs
site_dir: bin/site
use_directory_urls: false # works from a directory, too
theme:
  name: material
  font: false # nothing is loaded from elsewhere
  features: [navigation.sections, navigation.indexes, content.code.copy, search.highlight]
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
plugins: [search]
markdown_extensions: [tables, pymdownx.superfences, pymdownx.highlight]
validation:
  links: {not_found: warn, anchors: warn, absolute_links: warn, unrecognized_links: warn}
  nav: {omitted_files: warn}
nav:
  - Start: README.md
  - Quick start: quickstart.md
  - Concepts: concepts.md
  - Configuration: configuration.md
  - Compatibility: compatibility.md
  - Operate:
      - Connecting: connecting.md
      - Runbook: runbook.md
      - Watching a cluster: watch.md
      - Monitoring: monitoring.md
      - Lost controllers: controllers.md
  - Install:
      - Hosts: install.md
      - Images: image.md
      - Graviton images: graviton.md
      - Kubernetes and Strimzi: kubernetes.md
      - Upgrade: upgrade.md
      - Newer releases: build.md
  - Trust:
      - The patch: patch.md
      - Security: security.md
      - Compliance: compliance.md
  - Questions: faq.md
  - Maintain:
      - Architecture: internals/architecture.md
      - Hooks: internals/hooks.md
      - Drills: internals/drills.md
      - Sentinel: internals/sentinel.md
      - Rebuilding a release: internals/proof-measured.md
      - Native libraries: internals/natives.md
      - Defects of Kafka: internals/upstream-defects.md
