# The Debian and RPM packages of the tool.
name: observer-patch
arch: ${ARCH}
version: ${VERSION}
maintainer: observer-patch maintainers <observer-patch@localhost>
section: admin
priority: optional
license: Apache-2.0
description: |
  Observer replicas for Apache Kafka
  Builds Kafka with a third kind of replica, proves that nothing else changed,
  and operates clusters that have observers.
overrides:
  deb:
    recommends: ["openjdk-17-jdk-headless | openjdk-21-jdk-headless", maven, openssh-client]
  rpm:
    recommends: [java-17-openjdk-devel, maven, openssh-clients]
rpm:
  buildhost: localhost # the name of the machine would differ
contents:
  # 'observer-patch image' puts the program into images of both architectures, and looks for it next to itself.
  - {src: dist/observer-patch-linux-amd64, dst: /usr/lib/observer-patch/}
  - {src: dist/observer-patch-linux-arm64, dst: /usr/lib/observer-patch/}
  - {src: "../lib/observer-patch/observer-patch-linux-${ARCH}", dst: /usr/bin/observer-patch, type: symlink, expand: true}
  - {src: bin/docs/man/*, dst: /usr/share/man/man1/}
  - {src: bin/docs/observer-patch.bash, dst: /usr/share/bash-completion/completions/observer-patch}
  - {src: bin/docs/observer-patch.fish, dst: /usr/share/fish/vendor_completions.d/}
  - {src: bin/docs/_observer-patch, dst: /usr/share/zsh/vendor-completions/, packager: deb}
  - {src: bin/docs/_observer-patch, dst: /usr/share/zsh/site-functions/, packager: rpm}
  - {src: LICENSE, dst: /usr/share/doc/observer-patch/copyright}
  - {src: NOTICE, dst: /usr/share/doc/observer-patch/}
