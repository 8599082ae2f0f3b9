## Build the CLI
# The test has built it. Start the services outside the cluster instead: a registry, which also mirrors
# Docker Hub, a certificate authority and its DNS.
supnode tls init --dir "$SHARED/tls" acme=10.0.0.100 > /dev/null
echo "{version: 0.1, log: {level: error}, storage: {inmemory: {}}, http: {addr: '10.0.0.100:5000'}}" > registry.yaml
cat > pebble.json << END
{"pebble": {"listenAddress": "10.0.0.100:14000", "managementListenAddress": "10.0.0.100:15000", "httpPort": 80,
  "certificate": "$SHARED/tls/acme.pem", "privateKey": "$SHARED/tls/acme-key.pem"}}
END
docker-registry serve registry.yaml > disks/registry.log 2>&1 &
pebble-challtestsrv -defaultIPv4 10.0.0.2 -defaultIPv6 '' -http01 '' -https01 '' -tlsalpn01 '' > disks/dns.log 2>&1 &
PEBBLE_VA_NOSLEEP=1 PEBBLE_WFE_NONCEREJECT=0 pebble -config pebble.json -dnsserver 127.0.0.1:8053 > disks/pebble.log 2>&1 &
await 'curl -f 10.0.0.100:5000/v2/ && curl -f --cacert "$SHARED/tls/ca.pem" -o root.pem https://10.0.0.100:15000/roots/0'
# On a busy machine, a replica can fail a probe and be unready for a moment.
curl() { command curl --cacert root.pem --resolve shop.example.com:443:10.0.0.1 -f --retry 60 --retry-delay 1 "$@" 2> disks/curl.log; }
# The images take Python and PostgreSQL from this machine's /usr.
for i in $HOSTS; do
  on $i sh -e << 'END'
mkdir /etc/containers
cd /etc/containers
echo '{"default": [{"type": "insecureAcceptAnything"}]}' > policy.json
printf '[[registry]]\nprefix = "%s"\nlocation = "10.0.0.100:5000"\ninsecure = true\n' docker.io registry.example.com > registries.conf
printf '[containers]\nvolumes = ["/opt/usr:/usr:ro"]\ndefault_ulimits = ["nofile=1024:1024", "nproc=4096:4096"]\n' > containers.conf
END
done
## Build its image
mkdir -p image/{etc,usr,var/lib/postgresql/data}
mkdir -m 1777 image/tmp
ln -s usr/{bin,lib,lib64} image
echo 'postgres:x:999:999::/:/bin/sh' > image/etc/passwd
cp examples/shop/app.py image
install /dev/stdin image/database << 'END'
#!/bin/sh -e
echo "$POSTGRES_PASSWORD" > /tmp/password
if [ ! -e $PGDATA/PG_VERSION ]; then
  initdb --no-sync --pwfile /tmp/password
  echo 'host all all all scram-sha-256' >> $PGDATA/pg_hba.conf
fi
exec postgres -h 0.0.0.0 -k /tmp
END
push() { # NAME INSTRUCTION...
  local changes=("${@:2}")
  tar -cC image . | ssh root@10.0.0.1 "podman import -q $(printf -- '--change %q ' "${changes[@]}") - built > /dev/null &&
    podman push -q --tls-verify=false built 10.0.0.100:5000/$1 && podman rmi built > /dev/null"
}
push library/postgres:17 'CMD ["/database"]' 'USER postgres' 'STOPSIGNAL SIGINT' 'ENV PGDATA=/var/lib/postgresql/data' 'ENV PGHOST=/tmp' \
  "ENV PATH=$(ls -d /usr/lib/postgresql/*/bin | tail -n 1):/usr/bin"
for tag in 2.1 2.2; do push shop/web:$tag 'CMD ["/usr/bin/python3", "/app.py"]' "ENV TAG=$tag"; done
## asks for the password
echo 'p@ss/w%rd' | block
## Once the certificate has arrived
await 'curl -f https://shop.example.com'
block
