## Add the third host
before=$(supnode ps | awk '{print $1, $3, $4}')
block
test "$(supnode ps | awk '{print $1, $3, $4}')" = "$before"
## add the hosts to your DNS records
block
await 'test "$(supnode ps | grep -w running | grep -ow "n[123]" | sort -u | wc -l)" = 3'
## From your own machine
on 1 sed -i 's,^  name: .*,&\n  tags: {disk: ssd},' /etc/supnode/supnode.yaml
on 1 systemctl reload supnode
supnode nodes list | exits 1 grep disk=ssd
block
await 'supnode nodes list | has disk=ssd'
## run these commands there as root
on 1 sh -c 'mkdir -p /srv/disk && mount -t tmpfs -o mode=755 tmpfs /srv/disk'
ssh root@10.0.0.1 "set -e; $(declare -f block); block"
await 'test "$(supnode servers list | grep -cw up)" = 3'
await 'supnode run moved --node n1 --wait -- /bin/true < /dev/null'
on 1 test -d /srv/disk/supnode/logs/moved
