// Package privatenet sets up the network of a private container (docs/guides/names.md).
//
// Each name of a sibling has a virtual address, which is in the container's hosts file. Rules in the
// container's network redirect those addresses to one listener, whose connections the proxy serves,
// and drop new connections from the bridge.
//
// # Siblings
//
// Siblings are the children and replica sets of the same supervisor, not those of its sub-supervisors.
// Connections are balanced like those of a published port. If containers list networks, each knows and
// reaches only the siblings with which it shares one, which the proxies at both ends check.
//
//   - A private container: Any TCP port on which it listens at 0.0.0.0. Its loopback ports stay
//     private.
//   - A container with port and container_port: Any TCP port on which it listens at 0.0.0.0 or
//     127.0.0.1.
//   - A command, or a container on the host's network, with port: Each replica's port, if PORT is the
//     number in the manifest.
//   - The same with an assigned port: The assigned port, whatever PORT is.
//
// A connect succeeds only once the sibling listens, so "nc -z db 5432" and wait-for-it wait for it.
// Until then, the state of the sibling decides what happens to an attempt:
//
//   - It is being started, deployed, restarted on request or moved. Waits for up to 10 s, which
//     carries clients through a deploy.
//   - It began to run less than 10 s ago, and not after a crash. Waits for the rest of those 10 s.
//   - Its node restarts in place, or is silent but not yet declared down. Waits for up to 10 s.
//   - It has crashed, is stopped, has no replicas or waits for a node, or the port is closed. Is
//     refused at once.
//
// # Name lookups
//
// The names are in the container's /etc/hosts. As under Docker, /etc/resolv.conf names the server
// 127.0.0.11, which knows them too. In nginx, write "resolver 127.0.0.11;".
//
// That server forwards other names to the servers in the host's /etc/resolv.conf, or to those in the
// field dns, and waits up to 10 s for an answer. If a server is silent for a second, it also asks the
// next one. It forwards nothing for an internal container. A container can have 4,096 queries open.
// Lookups continue while the node hangs or restarts in place.
//
// The container keeps the host's search domains and, unlike under Docker, does not get ndots:0. A
// program that skips /etc/hosts may therefore try db.example.com before db. Give it the name db. if
// both exist.
//
// # Client addresses
//
// A program on the host's network sees a client of its published port who comes from another machine
// under an address of its own host that is not a loopback address. If the host has none in the family
// in which the program listens, the client is refused.
//
// A private container sees who connects, whichever node accepts the connection:
//
//   - Another host: The client's address, with another port.
//   - A client with a link-local address, or an IPv6 client if the program listens only on IPv4: An
//     address in 248.0.0.0/6 that is derived from the client's. The range is reserved, and some
//     libraries, such as Python's ipaddress, count it as private.
//   - A client with a loopback address, or "supnode forward": The container's own address.
//   - Any client of a port with proxy_protocol, or of a route: The container's own address. The
//     client's is in the PROXY header or in X-Forwarded-For.
//
// # Firewall rules
//
// The rules inside a container are installed with nft, or with iptables where that fails.
//
// ufw and Docker make a host drop forwarded packets by default, which cuts off the containers of
// Podman 5. On such a host, the node adds two rules with the comment supnode to the chain FORWARD of
// iptables. They let containers on the bridge podman0 open connections and receive the replies, and
// admit no incoming connection. The node checks them before it starts a container, and every 15 s.
// They apply to every container on that bridge and to every destination, including your private
// networks. The node puts them behind your existing rules, so you can still restrict containers, for
// example with "ufw route deny". A rule that you append to FORWARD later comes too late for these
// packets; insert it with "iptables -I" instead.
//
// The node does not change your own tables of nftables. If one of them has a forward chain with the
// policy drop and no rule for the bridge, "supnode status" prints the command that adds the rules.
//
// A reload of the host's firewall, such as "systemctl reload nftables", can remove the rules with
// which containers reach other hosts. The node notices that within 15 s and runs "podman network
// reload", which interrupts the container's network for a moment. After a reload or start of firewalld,
// it returns the bridge's subnet to the zone trusted, unless you have put it into another zone. "supnode
// status" reports a problem if a repair fails, if IP forwarding is off, or if the host has IPv6 but no
// default route for IPv4. It does not detect other rules of yours that drop forwarded packets.
//
// # Differences from Docker
//
//   - A name has one address for all its replicas. Single replicas and the children of a template have
//     no names, and reverse lookups through DNS find none.
//   - A sibling sees its own address as that of its clients, so it cannot tell them apart.
//   - If the node's containers.conf sets dns_servers, Podman lists them before 127.0.0.11. Remove that
//     setting if a program must find its siblings through DNS.
//   - A connect succeeds early, and then waits for the sibling, while the node restarts in place or is
//     at its limit of connections. It always does if the kernel cannot queue packets, which the
//     node logs.
//   - After about 14,000 new connections to one name within a minute, each further one takes several
//     milliseconds. Reuse connections at such rates.
//   - Containers reach other hosts only over IPv4, and cannot reach those in 240.0.0.0/5.
//   - The host's own /etc/hosts entries and OCI hooks do not apply.
package privatenet
