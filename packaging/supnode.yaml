# Node configuration. The defaults create a one-node cluster.
# For several hosts, replace it with the files of: supnode init n1=ADDR n2=ADDR n3=ADDR
# Validate:  supnode config check /etc/supnode/supnode.yaml
# Reference: /usr/share/doc/supnode/reference/config.md

node:
  name: n1                      # unique in the cluster; cannot be changed later
  data_dir: /var/lib/supnode

cluster:
  servers:                      # one, three or five, the same list on every host
    - {name: n1, addr: 127.0.0.1:7101}
    # - {name: n2, addr: 10.0.0.2:7101}
    # - {name: n3, addr: 10.0.0.3:7101}

# Required between hosts. Create the files with: supnode tls init --dir /etc/supnode n1 n2 n3
# rpc:
#   tls: {ca: ca.pem, cert: n1.pem, key: n1-key.pem}

admin:
  socket: /run/supnode/admin.sock # root's commands on this host use it
  listen: off                   # set tokens_file before you open a port, such as 127.0.0.1:8101

exec:
  enabled: true
  allow: []                     # programs that may run, such as [/usr/local/bin/*, /opt/app/**]
  volumes: /var/lib/supnode-volumes # the data of named volumes
  # uploads: /var/cache/supnode # lets operators upload and run any program
