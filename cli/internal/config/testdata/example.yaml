node:
  name: n1                     # differs on each host, as do the node's certificate and key
  data_dir: /var/lib/supnode
  tags: {zone: a}

cluster:
  servers:                     # the same list on every host; a node that is not listed is an agent
    - {name: n1, addr: 10.0.0.1:7101}
    - {name: n2, addr: 10.0.0.2:7101}
    - {name: n3, addr: 10.0.0.3:7101}
  lease_ttl: 3s

rpc:
  tls: {ca: ca.pem, cert: n1.pem, key: n1-key.pem}

admin:
  listen: 127.0.0.1:8101       # other addresses need tokens_file, and should have tls

exec:
  enabled: true
  allow: [/usr/**, /bin/*]     # the programs that commands may run

supervisors:                   # optional; created when the cluster first starts
  - name: pool
    children:
      - {id: worker, count: 3, command: /bin/sleep, args: [1000]}
