# Written by supnode init. Paths are relative to this file.

node:
  name: "n2"
  data_dir: /var/lib/supnode

cluster:
  servers:
    - {name: "n1", addr: "10.0.0.1:7101"}

rpc:
  listen: "0.0.0.0:7101"
  advertise: "10.0.0.2:7101"
  tls: {ca: ca.pem, cert: n2.pem, key: n2-key.pem}
  agents: viewer  # an agent's certificate alone cannot change the cluster

admin:
  listen: "0.0.0.0:8101"
  tls: {cert: n2.pem, key: n2-key.pem}
  tokens_file: tokens.yaml
  socket: /run/supnode/admin.sock  # root's commands on this host use it

exec:  # whoever has an operator or admin token can run any program here
  enabled: true
  allow: ["/**"]
  uploads: /var/cache/supnode
  volumes: /var/lib/supnode-volumes  # the data of named volumes; the directory must exist
  # containers: {images: ["docker.io/library/*"]}  # needs root and Podman; see docs/guides/containers.md

publish:
  allow: [0.0.0.0, "::"]  # manifests may open ports to the network

routes:  # used while a manifest has a route; see docs/guides/https.md
  http: ":80"
  https: ":443"
