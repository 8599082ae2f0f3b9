name: supnode
arch: ${ARCH}
version: ${VERSION}
section: admin
maintainer: The supnode authors
description: |
  OTP-style supervision for a whole cluster.
  Three or five supnode processes keep a set of commands running, and never two copies of one.
homepage: https://github.com/supnode/supnode
# The install script needs useradd, and the unit reloads the node with kill.
overrides:
  deb: {depends: [passwd, procps], recommends: [ca-certificates, restic, libnss-systemd]}
  rpm: {depends: [/usr/sbin/useradd, /usr/bin/kill], recommends: [ca-certificates, restic]}
scripts:
  postinstall: packaging/installed
  preremove: packaging/removing
  postremove: packaging/removed
contents:
  - {src: "${BUILT}/supnode", dst: /usr/bin/supnode, expand: true}
  - {src: cli/internal/remote/files/supnode.service, dst: /usr/lib/systemd/system/supnode.service}
  - {src: cli/internal/remote/files/supnode.sysusers, dst: /usr/lib/sysusers.d/supnode.conf}
  - {src: packaging/supnode.yaml, dst: /etc/supnode/supnode.yaml, type: config|noreplace}
  - {src: cli/internal/remote/files/needrestart.conf, dst: /etc/needrestart/conf.d/supnode.conf, type: config|noreplace, packager: deb}
  - {src: cli/internal/remote/files/containers.conf, dst: /usr/share/supnode/containers.conf}
  - {src: cli/internal/remote/files/accounts.conf, dst: /usr/share/supnode/accounts.conf}
  - {src: cli/internal/remote/files/setup-accounts, dst: /usr/share/supnode/setup-accounts, file_info: {mode: 0755}}
  # Minimal systems do not install /usr/share/doc.
  - {src: "${BUILT}/THIRD_PARTY_NOTICES", dst: /usr/share/licenses/supnode/THIRD_PARTY_NOTICES, expand: true, file_info: {mode: 0644}}
  - {src: "${BUILT}/docs", dst: /usr/share/doc/supnode, type: tree, expand: true}
  - {src: "${BUILT}/man/*", dst: /usr/share/man/man1/, expand: true}
  - {src: "${BUILT}/supnode.bash", dst: /usr/share/bash-completion/completions/supnode, expand: true}
  - {src: "${BUILT}/supnode.zsh", dst: /usr/share/zsh/vendor-completions/_supnode, expand: true}
  - {src: "${BUILT}/supnode.fish", dst: /usr/share/fish/vendor_completions.d/supnode.fish, expand: true}
