# What the .deb and .rpm packages have. deploy/release sets the variables, and the folder $STAGE has the built files.
name: concord
arch: ${ARCH}
version: ${VERSION}
version_schema: none
maintainer: The Concord authors <concord@localhost>
description: |
  Service registry with health checks, DNS, key-value store and gossip.
  One program is server, client agent and command line. It is compatible with Consul.
license: Apache-2.0
section: net
overrides:
  deb:
    depends: [passwd]
    recommends: [ca-certificates]
  rpm:
    depends: [shadow-utils]
    recommends: [ca-certificates]
rpm:
  buildhost: localhost
scripts:
  preinstall: deploy/packages/before-install
  postinstall: deploy/packages/after-install
  preremove: deploy/packages/before-remove
  postremove: deploy/packages/after-remove
contents:
  - {src: "${STAGE}/concord", dst: /usr/bin/concord, expand: true, file_info: {mode: 0755}}
  - {src: "${STAGE}/man/*.gz", dst: /usr/share/man/man1/, expand: true, file_info: {mode: 0644}}
  - {src: "deploy/systemd/*.service", dst: /usr/lib/systemd/system/, file_info: {mode: 0644}}
  - {src: deploy/systemd/90-concord.preset, dst: /usr/lib/systemd/system-preset/90-concord.preset, file_info: {mode: 0644}}
  - {src: LICENSE, dst: /usr/share/doc/concord/copyright, file_info: {mode: 0644}}
  # An operator needs the outage guide on the host, with the pages that it links to.
  - {src: "docs/*.md", dst: /usr/share/doc/concord/, file_info: {mode: 0644}}
  - {src: "docs/guides/*.md", dst: /usr/share/doc/concord/guides/, file_info: {mode: 0644}}
  # The units make it, too. Other agents start without it, and their user may not create it.
  - {dst: /var/lib/concord, type: dir, file_info: {mode: 0700, owner: concord, group: concord}}
  # Only root changes the settings, and no other user reads them, since there may be keys and tokens.
  - {dst: /etc/concord.d, type: dir, file_info: {mode: 0750, group: concord}}
  # before-install creates this file. Earlier releases shipped it, and RPM would rename it if no package owned it any more.
  - {dst: /etc/concord.d/concord.hcl, type: ghost, packager: rpm, file_info: {mode: 0640, group: concord}}
