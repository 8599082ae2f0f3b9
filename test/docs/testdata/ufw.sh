# Follows hosts.sh. Enables ufw on each host, with only the ports of the tutorial open.
for i in $HOSTS; do
  on $i sh -e > disks/ufw.log 2>&1 << 'END'
apt-get update
DEBIAN_FRONTEND=noninteractive apt-get install -qy --no-install-recommends ufw < /dev/null
ufw allow 22,80,443,7101,8101/tcp
ufw --force enable
iptables -S FORWARD | grep -x -- '-P FORWARD DROP'
END
done
