# The release artifacts. 'make release' runs this twice and compares the results; the release workflow publishes them.
version: 2
project_name: observer-patch
dist: bin/goreleaser # dist/ holds the user's bundles, which --clean would delete

env:
  - CGO_ENABLED=0

before:
  hooks:
    - env SOURCE_DATE_EPOCH={{ .CommitTimestamp }} go run -trimpath ./ci/gendocs bin/docs
    - go build -trimpath -o bin/gensbom ./ci/gensbom

builds:
  - &program
    id: observer-patch
    main: ./cmd/observer-patch
    binary: observer-patch-{{ .Os }}-{{ .Arch }}
    no_unique_dist_dir: true
    targets: [linux_amd64, linux_arm64, darwin_arm64]
    flags: [-trimpath, -buildvcs=true]
    ldflags: ["-s -w -buildid= -X main.stamp={{ .Version }}"]
    mod_timestamp: "{{ .CommitTimestamp }}"
  - <<: *program
    id: observerctl
    main: ./cmd/observerctl
    binary: observerctl-{{ .Os }}-{{ .Arch }} # see image.FindObserverctl

archives:
  - formats: [binary]
    name_template: "{{ .Binary }}"

nfpms:
  - formats: [deb, rpm]
    file_name_template: "{{ .ConventionalFileName }}"
    maintainer: observer-patch maintainers <observer-patch@localhost>
    section: admin
    priority: optional
    license: Apache-2.0
    description: |
      Observer replicas for Apache Kafka
      observer-patch builds Kafka with a third kind of replica, and verifies that
      nothing else changed. observerctl operates clusters that have observers.
    mtime: "{{ .CommitDate }}"
    bindir: /usr/lib/observer-patch
    rpm:
      buildhost: localhost
    overrides:
      deb:
        recommends: ["openjdk-17-jdk-headless | openjdk-21-jdk-headless", git, maven, openssh-client]
      rpm:
        recommends: [java-17-openjdk-devel, git, maven, openssh-clients]
    contents:
      # rpm removes only the directories that a package owns. An entry of the type "tree" includes its directories.
      - {dst: /usr/lib/observer-patch, type: dir, packager: rpm}
      - {dst: /usr/share/observer-patch, type: dir, packager: rpm}
      - {dst: /usr/share/observer-patch/ci, type: dir, packager: rpm}
      - {dst: /usr/share/observer-patch/monitoring, type: dir, packager: rpm}
      - {dst: /usr/share/doc/observer-patch, type: dir, packager: rpm}
      # The shells may not be installed.
      - {dst: /usr/share/bash-completion, type: dir, packager: rpm}
      - {dst: /usr/share/bash-completion/completions, type: dir, packager: rpm}
      - {dst: /usr/share/fish, type: dir, packager: rpm}
      - {dst: /usr/share/fish/vendor_completions.d, type: dir, packager: rpm}
      - {dst: /usr/share/zsh, type: dir, packager: rpm}
      - {dst: /usr/share/zsh/site-functions, type: dir, packager: rpm}
      # 'observer-patch image --with-observerctl' needs observerctl for both architectures, next to its own binary.
      - src: bin/goreleaser/observerctl-linux-{{ if eq .Arch "amd64" }}arm64{{ else }}amd64{{ end }}
        dst: /usr/lib/observer-patch/
      - {src: "../lib/observer-patch/observer-patch-linux-{{ .Arch }}", dst: /usr/bin/observer-patch, type: symlink}
      - {src: "../lib/observer-patch/observerctl-linux-{{ .Arch }}", dst: /usr/bin/observerctl, type: symlink}
      - {src: examples/systemd/observerctl-watch.service, dst: /usr/lib/systemd/system/}
      - {src: bin/docs/man/*, dst: /usr/share/man/man1/}
      - {src: bin/docs/observer-patch.bash, dst: /usr/share/bash-completion/completions/observer-patch}
      - {src: bin/docs/observerctl.bash, dst: /usr/share/bash-completion/completions/observerctl}
      - {src: bin/docs/*.fish, dst: /usr/share/fish/vendor_completions.d/}
      - {src: bin/docs/_*, dst: /usr/share/zsh/vendor-completions/, packager: deb}
      - {src: bin/docs/_*, dst: /usr/share/zsh/site-functions/, packager: rpm}
      - {src: monitoring/*, dst: /usr/share/observer-patch/monitoring/}
      - {src: examples, dst: /usr/share/observer-patch/examples, type: tree}
      - {src: ci/Containerfile, dst: /usr/share/observer-patch/ci/}
      - {src: CHANGELOG.md, dst: /usr/share/doc/observer-patch/}
      - {src: README.md, dst: /usr/share/doc/observer-patch/}
      - {src: SECURITY.md, dst: /usr/share/doc/observer-patch/}
      - {src: evidence, dst: /usr/share/doc/observer-patch/evidence, type: tree} # the README links to these pages
      - {src: docs, dst: /usr/share/doc/observer-patch/docs, type: tree} # the alerts link to these pages
      - {src: LICENSE, dst: /usr/share/doc/observer-patch/copyright}
      - {src: NOTICE, dst: /usr/share/doc/observer-patch/}
      - {src: licenses/THIRD_PARTY_LICENSES, dst: /usr/share/doc/observer-patch/}

# Not the default, syft: its timestamp and random serial number would make two builds differ.
sboms:
  - artifacts: binary
    documents: ["{{ .ArtifactName }}.cdx.json"]
    cmd: ../gensbom
    args: [$artifact, "{{ .Version }}", $document]

checksum:
  name_template: SHA256SUMS
  extra_files: # for those who download a binary instead of a package
    - glob: LICENSE
    - glob: NOTICE
    - glob: licenses/THIRD_PARTY_LICENSES

snapshot:
  version_template: 0.0.0+g{{ slice .FullCommit 0 12 }}

changelog:
  disable: true

release:
  disable: true
