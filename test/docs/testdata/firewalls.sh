# Follows hosts.sh, with one host that runs Debian 13.
trap 'echo "failed: $BASH_COMMAND"' ERR
mkdir -p image/{bin,www}
cp "$(command -v busybox)" image/bin
echo hello > image/www/index.html
busybox httpd -p 10.0.0.100:80 -h image/www > /dev/null 2>&1
connects_out() { supnode exec app/web -- /bin/busybox timeout 5 /bin/busybox wget -qO- 10.0.0.100; }
connects_in() { curl -fsm 3 10.0.0.1:3000; }

supnode init --ssh --containers n1=10.0.0.1 | has 'iptables nftables'
printf '[containers]\ndefault_ulimits = ["nofile=1024:1024", "nproc=4096:4096"]\n' | on 1 tee /etc/containers/containers.conf
tar -cC image . | ssh root@10.0.0.1 'podman import -q - app && podman save -q -o /mnt/app.tar app'
cp "$SHARED/app.tar" .
cat > app.yaml << 'END'
name: app
children:
  - {id: web, image: ./app.tar, port: 3000, container_port: 80, command: /bin/busybox, args: [httpd, -f, -h, /www]}
END
supnode apply app.yaml
await connects_out
await connects_in
test "$(on 1 iptables -S FORWARD)" = '-P FORWARD ACCEPT' # a host without a firewall gets no rules

# Docker sets this policy if it is the one to turn forwarding on, which happens at the next boot.
on 1 install -D -m 644 /dev/stdin /etc/systemd/system/login.service.d/docker.conf << 'END'
[Unit]
Wants=supnode.service
Before=supnode.service
[Service]
ExecStartPre=/usr/sbin/iptables -P FORWARD DROP
END
power_off 1
boot 1
await 'supnode exec app/web -- /bin/busybox true'
connects_out # from the container's start
# The proxy serves the port, so the rules for input decide who reaches it.
await connects_in
on 1 iptables -I INPUT -p tcp --dport 3000 -j DROP
exits 28 connects_in

# The rules return after a reload, and behind those of the administrator.
on 1 sh -ec 'iptables -F FORWARD; iptables -I FORWARD -d 10.0.0.99 -j DROP; iptables -A FORWARD -j REJECT'
await connects_out
on 1 iptables -S FORWARD 1 | has 10.0.0.99

# The node leaves a table of nftables alone, and status has the command that repairs it.
on 1 nft 'table inet filter { chain forward { type filter hook forward priority 0; policy drop; }; }'
await 'supnode status | has "no rule for containers"'
on 1 sh -c "$(supnode status | grep -o "nft '.*'")"
connects_out
await '! supnode status | has "no rule for containers"'
test "$(on 1 iptables -S FORWARD | grep -c supnode)" = 2
echo passed
