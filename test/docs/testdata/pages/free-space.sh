## Check the usage as root
ssh root@10.0.0.1 "set -e; $(declare -f block); block" | has /var/lib/supnode/raft > /dev/null
# The images of running children stay, and a node pulls another one again.
supnode stop staging > /dev/null
for i in 1 2 3; do on $i podman image prune --all --force > /dev/null; done
on 1 podman images | exits 1 grep caddy
curl -sS https://shop.example.com | has orders > /dev/null
supnode restart staging > /dev/null 2>&1
await 'staging | has " 401"'
supnode rm --force staging > /dev/null
