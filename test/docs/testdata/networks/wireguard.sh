# The hosts reach each other only through WireGuard. The guide's public addresses are on their network.
ip address add 192.0.2.100/24 dev lan
for i in 1 2 3; do wg genkey > "$SHARED/wg$i"; done
vpn() {
  local peer
  on $1 sh -ec "mkdir /dev/net; mknod /dev/net/tun c 10 200; wireguard-go wg0; wg set wg0 listen-port 51820 private-key /mnt/wg$1"
  for peer in 1 2 3; do
    [ $peer = $1 ] || on $1 wg set wg0 peer "$(wg pubkey < "$SHARED/wg$peer")" endpoint 192.0.2.$peer:51820 allowed-ips 10.8.0.$peer/32
  done
  on $1 sh -ec "ip address add 10.8.0.$1/24 dev wg0; ip link set wg0 up"
}
for i in 1 2 3; do
  on $i ip address add 192.0.2.$i/24 dev eth0
  vpn $i
done
eval "$(example '10.8.0.1') --containers"
deploy_app
app_works 192.0.2.2

# After a reboot, the node starts before the VPN.
power_off 3
await "supnode nodes list | grep 'n3 *down'"
boot 3
on 3 ip address add 192.0.2.3/24 dev eth0
on 3 systemctl start --no-block supnode
await 'on 3 ss -ltn | has :7101'
vpn 3
await 'test "$(supnode servers list | grep -cw up)" = 3'
app_works 192.0.2.2
echo passed
