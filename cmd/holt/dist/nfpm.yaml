# nfpm configuration for the deb and rpm packages. The build script runs nfpm in a directory that contains these files.
name: holt
arch: ${ARCH}
version: ${VERSION}
section: net
priority: optional
maintainer: ${MAINTAINER}
license: Apache-2.0
description: |
  Distributed coordination service with an HTTP API
  holt provides configuration, locks, leader election and service discovery with
  ZooKeeper's data model. One binary contains the server, the command line and
  a web UI.
contents:
  - src: holt
    dst: /usr/bin/holt
  - src: holt.service
    dst: /usr/lib/systemd/system/holt.service
  - src: holt.sysusers
    dst: /usr/lib/sysusers.d/holt.conf
  - src: holt.env
    dst: /etc/holt/holt.env
    type: config|noreplace
    file_info:
      mode: 0600 # it may contain the peer secret
  - src: holt.logrotate
    dst: /etc/logrotate.d/holt
    type: config|noreplace
    file_info:
      mode: 0644 # logrotate ignores a file that its group may write
  - src: holt.1.gz
    dst: /usr/share/man/man1/holt.1.gz
  - src: completion/holt.bash
    dst: /usr/share/bash-completion/completions/holt
  - src: completion/holt.zsh
    dst: /usr/share/zsh/vendor-completions/_holt
    packager: deb
  - src: completion/holt.zsh
    dst: /usr/share/zsh/site-functions/_holt
    packager: rpm
  - src: completion/holt.fish
    dst: /usr/share/fish/vendor_completions.d/holt.fish
  - src: manual/docs/*.sh
    dst: /usr/share/holt/ # some systems leave out /usr/share/doc
  - src: LICENSE
    dst: /usr/share/doc/holt/copyright
  - src: THIRD_PARTY_LICENSES
    dst: /usr/share/doc/holt/THIRD_PARTY_LICENSES
  - src: manual
    dst: /usr/share/doc/holt
    type: tree
scripts:
  postinstall: postinstall
  preremove: preremove
