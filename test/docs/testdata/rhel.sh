# Follows hosts.sh, with one host that runs Debian 13 and imitates the cloud images of the RHEL family.
trap 'echo "failed: $BASH_COMMAND"' ERR
mkdir -p image/{bin,www}
cp "$(command -v busybox)" image/bin
echo hello > image/www/index.html
busybox httpd -p 10.0.0.100:80 -h image/www > /dev/null 2>&1
fetches() { supnode exec app/web -- /bin/busybox timeout 5 /bin/busybox wget -qO- "$1"; }
init() { supnode init --ssh --containers n1=10.0.0.1; }

on 1 sh -ec 'apt-get update -q; apt-get install -qy --no-install-recommends dbus firewalld iptables nftables > /dev/null
  mknod -m 666 /dev/ptmx c 5 2; systemctl start dbus; mv /usr/bin/apt-get /usr/lib/apt-get'
on 1 systemctl mask netavark-firewalld-reload.service # only Debian enables it
# In version 9, podman contains catatonit, and dnf fails as a whole if it does not know a name.
on 1 install /dev/stdin /usr/bin/dnf << 'END'
#!/bin/sh -e
case " $* " in
  *' repoquery '*) echo 5.6.0 ;;
  *' catatonit '*) echo 'Error: Unable to find a match: catatonit' >&2; exit 1 ;;
  *) exec /usr/lib/apt-get --no-install-recommends "$@" catatonit ;;
esac
END
# In version 10, the kernel lacks the modules for the extensions of iptables.
on 1 sh -ec 'cd /usr/sbin; rm iptables-restore ip6tables-restore; install /dev/stdin iptables-restore; cp iptables-restore ip6tables-restore' << 'END'
#!/bin/bash
rules=$(cat)
[[ $rules =~ -m\ [a-z]|-j\ (REDIRECT|DNAT|REJECT|NFQUEUE) ]] || exec xtables-nft-multi "${0##*/}" "$@" <<< "$rules"
echo 'Warning: Extension conntrack revision 0 not supported, missing kernel module?' >&2
exit 4
END

on 1 mount --bind /bin/false /usr/sbin/nft
exits 1 init | has 'missing kernel module' | has 'No host was changed'
on 1 umount /usr/sbin/nft
init

printf '[containers]\ndefault_ulimits = ["nofile=1024:1024", "nproc=4096:4096"]\n' | on 1 tee /etc/containers/containers.conf
tar -cC image . | ssh root@10.0.0.1 'podman import -q - app && podman save -q -o /mnt/app.tar app'
cp "$SHARED/app.tar" .
cat > app.yaml << 'END'
name: app
children:
  - {id: db, image: ./app.tar, container_port: 80, command: /bin/busybox, args: [httpd, -f, -h, /www]}
  - {id: web, image: ./app.tar, command: /bin/busybox, args: [sleep, "1000"]}
END
supnode apply app.yaml
await 'fetches db'
await 'fetches 10.0.0.100'

on 1 sh -ec 'firewall-offline-cmd --add-port=8101/tcp; systemctl start firewalld; firewall-cmd --state'
await 'fetches 10.0.0.100'
on 1 firewall-cmd --reload
await 'fetches 10.0.0.100'
fetches db

# firewalld refuses the repair.
on 1 install /dev/stdin /usr/local/bin/busctl << 'END'
#!/bin/sh
[ "$7" != addSource ] || { echo 'Call failed: Access denied' >&2; exit 1; }
exec /usr/bin/busctl "$@"
END
on 1 firewall-cmd --reload
await 'supnode status | has "firewalld has lost"'
on 1 sh -c "$(supnode status | grep -o 'firewall-cmd [^`]*')"
await 'fetches 10.0.0.100'
await '! supnode status | has "firewalld has lost"'
echo passed
