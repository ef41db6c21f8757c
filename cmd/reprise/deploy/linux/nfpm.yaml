# The .deb and the .rpm. "make dist" sets the variables, and runs nfpm at the top of the repository.
name: reprise
arch: ${ARCH}
version: ${VERSION}
version_schema: none
release: "1"
section: net
maintainer: The Reprise maintainers
homepage: https://github.com/reprise-mq/reprise
license: Apache-2.0
description: |-
  Replicated message broker that speaks Kafka's protocol
  Reprise runs raft for each partition, and syncs every record on a majority
  of disks before it acknowledges it.

# Modes are written out, because those of the sources depend on the umask.
contents:
  - src: ${BINARIES}/reprise*
    dst: /usr/bin/
    expand: true
    file_info: {mode: 0755}
  - src: cmd/reprise/deploy/linux/reprise.service
    dst: /usr/lib/systemd/system/reprise.service
    file_info: {mode: 0644}
  - src: cmd/reprise/deploy/linux/reprise.yaml
    dst: /etc/reprise/reprise.yaml
    type: config|noreplace
    file_info: {mode: 0644}
  - src: cmd/reprise/deploy/monitoring/{alerts.yml,dashboard.json}
    dst: /usr/share/reprise/monitoring/
    file_info: {mode: 0644}
  - src: LICENSE
    dst: /usr/share/doc/reprise/copyright
    file_info: {mode: 0644}
  - src: ${BINARIES}/THIRD_PARTY_LICENSES
    dst: /usr/share/doc/reprise/THIRD_PARTY_LICENSES
    expand: true
    file_info: {mode: 0644}
  - {type: dir, dst: /etc/reprise}
  - {type: dir, dst: /usr/share/doc/reprise}
  - {type: dir, dst: /usr/share/reprise}
  - {type: dir, dst: /usr/share/reprise/monitoring}

scripts:
  postinstall: cmd/reprise/deploy/linux/postinstall
  preremove: cmd/reprise/deploy/linux/preremove
  postremove: cmd/reprise/deploy/linux/postremove

overrides:
  deb: {depends: [passwd], recommends: [ca-certificates]}
  rpm: {depends: [/usr/sbin/useradd, coreutils], recommends: [ca-certificates]}

rpm:
  buildhost: localhost # so that the package is the same wherever it is built
