# Provisions a machine image; see docs/ship/image.md. The variables tarball and binaries are absolute local paths.
- name: Install Kafka with observer replicas
  hosts: all
  become: true
  vars:
    java_package: >-
      {{ 'java-17-amazon-corretto-headless' if ansible_facts.distribution == 'Amazon' else 'default-jre-headless' }}
  tasks:
    - name: Look for an existing installation
      ansible.builtin.stat:
        path: /opt/kafka/libs
      register: libs

    - name: Refuse to unpack over it
      ansible.builtin.assert:
        that: not libs.stat.exists
        fail_msg: /opt/kafka/libs exists; start from a clean image, or use 'observer-patch install'

    - name: Compute the tarball's checksum
      delegate_to: localhost
      become: false
      ansible.builtin.stat:
        path: "{{ tarball }}"
        follow: true
        checksum_algorithm: sha512
      register: archive

    - name: Verify it
      ansible.builtin.assert:
        that: archive.stat.checksum == lookup('ansible.builtin.file', tarball ~ '.sha512').split()[0]
        fail_msg: "{{ tarball }} does not match its .sha512 file; run 'observer-patch tarball' again"

    - name: Install Java
      ansible.builtin.package:
        name: ["{{ java_package }}", tar, gzip]
        update_cache: true

    - name: Create the broker's user
      ansible.builtin.user:
        name: kafka
        system: true
        home: /var/lib/kafka
        shell: /usr/sbin/nologin

    - name: Create directories
      ansible.builtin.file:
        path: "{{ item }}"
        state: directory
        mode: "0755"
      loop: [/opt/kafka, /etc/kafka]

    - name: Unpack Kafka, read-only for the broker
      ansible.builtin.unarchive:
        src: "{{ tarball }}"
        dest: /opt/kafka
        extra_opts: [--strip-components=1, --no-same-owner, --no-same-permissions]

    - name: Install observer-patch and observerctl
      ansible.builtin.copy:
        src: "{{ binaries }}/{{ item }}-linux-arm64"
        dest: /usr/local/bin/{{ item }}
        mode: "0755"
      loop: [observer-patch, observerctl]

    - name: Install the systemd unit
      ansible.builtin.copy:
        src: kafka.service
        dest: /etc/systemd/system/kafka.service
        mode: "0644"

    - name: Check the installation
      ansible.builtin.command: /usr/local/bin/observer-patch doctor /opt/kafka --as-user kafka -o json
      register: doctor
      changed_when: false

    - name: Require patched jars
      ansible.builtin.assert:
        that: (doctor.stdout | from_json).patched
        fail_msg: "{{ tarball }} has stock jars; pass the output of 'observer-patch tarball'"
