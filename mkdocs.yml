# The site of the pages in docs/; see 'make docs'.
site_name: observer-patch
site_description: Observer replicas for Apache Kafka
docs_dir: docs
site_dir: bin/site
# A copy of embed.go in bin/ would not compile, and would break every Go command that uses ./...
exclude_docs: |
  *.go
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
  - Start:
      - Install and build: start/build.md
      - How observers work: start/concepts.md
      - Alternatives: start/comparison.md
  - Ship:
      - Images and tarballs: ship/image.md
      - Recipes: ship/recipe.md
      - Deploy and upgrade: ship/deploy.md
      - Kubernetes: ship/kubernetes.md
      - Verification and compliance: ship/security.md
  - Operate:
      - Tutorial: operate/tutorial.md
      - Adopt a cluster: operate/adopt.md
      - Day-to-day operations: operate/operations.md
      - Connecting and ACLs: operate/connecting.md
      - Monitoring: operate/monitoring.md
      - Tuning: operate/tuning.md
      - Runbook: operate/runbook.md
  - Full profile:
      - The full profile: full/full-profile.md
      - Switch sites and rehearse: full/two-sites.md
      - Runbook for the full profile: full/full-runbook.md
      - A site is lost: full/lost-site.md
      - For application owners: full/application-owners.md
      - Recovery and the lease: full/recovery.md
  - Reference:
      - Configuration and compatibility: reference/configuration.md
      - Versions and compatibility: reference/compatibility.md
      - Status and JSON: reference/status.md
      - observer-patch: reference/observer-patch.md
      - observerctl: reference/observerctl.md
  - Maintain:
      - The patch: maintain/patch.md
      - Anchors and the sentinel: maintain/anchors.md
      - Architecture: maintain/architecture.md
