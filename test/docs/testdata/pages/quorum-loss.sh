## If several servers have survived
{
  if supnode ps shop/db | grep -w n1; then
    supnode stop shop/db
    supnode volumes move shop/pgdata n2
    supnode restart shop/db
  fi
  supnode backups run shop/pgdata
  power_off 2
  power_off 3
  on 1 systemctl stop supnode
} > disks/loss.log 2>&1
ssh root@10.0.0.1 "set -e; $(declare -f block); block"
## On that host, recover the data
echo yes | ssh root@10.0.0.1 "set -e; $(declare -f block); block" > disks/recover.log 2>&1
on 1 systemctl start supnode
## Make new hosts servers
block > disks/init.log 2>&1
## Turn them on again
echo yes | block > disks/restore.log 2>&1
{
  supnode wait shop
  curl -sS https://shop.example.com | has 'orders: 1'
  supnode backups run shop/pgdata
  test "$(supnode servers list | grep -cw up)" = 3
  await '! supnode status | grep -E "critical|backup"'
} > disks/result.log 2>&1
