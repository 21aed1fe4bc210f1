# The site of the pages in docs/; see 'make docs'.
site_name: observer-patch
site_description: Observer replicas for Apache Kafka
docs_dir: docs
site_dir: bin/site
use_directory_urls: false # works from a directory, too
theme:
  name: material
  font: false # nothing is loaded from elsewhere
  features: [navigation.tabs, navigation.sections, content.code.copy, search.highlight]
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
extra_css: [site.css]
plugins: [search]
markdown_extensions:
  - tables
  - sane_lists # without it, the steps of a procedure restart at 1 after each code block
  - pymdownx.superfences
  - pymdownx.highlight: {pygments_lang_class: true} # site.css tells commands from their output
  - pymdownx.quotes: {callouts: true} # renders GitHub's "> [!WARNING]" as a box
validation:
  links: {not_found: warn, anchors: warn, absolute_links: warn, unrecognized_links: warn}
  nav: {omitted_files: warn}
nav:
  - Overview: README.md
  - Tutorial:
      - Your first failover: tutorial/first-failover.md
  - How-to guides:
      - Quick start: how-to/quickstart.md
      - For application owners: how-to/application-owners.md
      - Incidents:
          - Runbook: how-to/runbook.md
          - A site is lost: how-to/lost-site.md
          - Quorum recovery: how-to/controllers.md
      - Build:
          - Installing the tool: how-to/install-tool.md
          - Patched jars: how-to/build.md
          - The minimal profile: how-to/minimal-profile.md
          - Recipes: how-to/recipe.md
          - Container images: how-to/image.md
          - Tarballs and AMIs: how-to/tarball.md
          - Mirrors and air gaps: how-to/offline.md
      - Deploy:
          - Hosts: how-to/hosts.md
          - Kubernetes and Strimzi: how-to/kubernetes.md
          - Tuning: how-to/tuning.md
          - Upgrading: how-to/upgrade.md
      - Operate:
          - Connecting: how-to/connecting.md
          - Layout and broker replacement: how-to/layout.md
          - Rehearsal: how-to/rehearsal.md
          - Watching a cluster: how-to/watch.md
          - Monitoring: how-to/monitoring.md
  - Reference:
      - Glossary: reference/glossary.md
      - The tool:
          - observer-patch: reference/observer-patch.md
          - observerctl: reference/observerctl.md
          - Status and JSON: reference/status.md
          - Permissions: reference/permissions.md
          - Client properties: reference/client-properties.md
          - Rules of a recovery: reference/recovery-rules.md
          - Events and rules of watch: reference/watch-rules.md
          - The recipe file: reference/recipe-file.md
          - Security and compliance: reference/security.md
      - The cluster:
          - Configuration: reference/configuration.md
          - The broker patch: reference/patch.md
          - Metrics: reference/metrics.md
          - Compatibility: reference/compatibility.md
          - Kafka's own scripts: reference/kafka-scripts.md
  - Explanation:
      - Concepts: explanation/concepts.md
      - Topologies: explanation/topologies.md
      - A walk through the patch: explanation/patch-walk.md
      - The design of a recovery: explanation/recovery.md
      - The offset gap: explanation/offset-gap.md
      - Comparison: explanation/comparison.md
      - The original design: explanation/original-design.md
  - Internals:
      - Architecture: internals/architecture.md
      - Hooks: internals/hooks.md
      - The sentinel: internals/sentinel.md
      - The lease: internals/lease.md
      - Drills: internals/drills.md
      - Equivalent classes: internals/equivalence.md
      - Native libraries: internals/natives.md
      - Upstream defects: internals/upstream-defects.md
