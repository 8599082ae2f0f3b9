package privatenet

// The rules of a container's network exist for two programs. The cloud images of the RHEL 10 family lack the
// kernel's modules for iptables, and Debian 12 may lack the program nft.

// resolverAddr is not on port 53, so that the container can run a name server of its own.
const resolverAddr = "127.0.0.11:1"

// Rules are the same rules as the input of nft, iptables-restore and ip6tables-restore.
type Rules struct{ Nft, IPv4, IPv6 string }

// iptablesInput admits siblings and published ports, which connect from inside the network, through loopback.
const iptablesInput = `*filter
:INPUT DROP
-A INPUT -i lo -j ACCEPT
-A INPUT -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT
`

// NetworkRules returns the rules without which no private container starts. ICMPv6 is for neighbor discovery.
func NetworkRules() Rules {
	return Rules{
		Nft: `table inet supnode {
	chain input {
		type filter hook input priority 0; policy drop;
		iifname "lo" accept
		ct state established,related accept
		meta l4proto 58 meta nfproto ipv6 accept
	}
}
table ip supnode {
	chain output {
		type nat hook output priority -100;
		ip daddr ` + addresses + ` meta l4proto 6 redirect to :1
		ip daddr 127.0.0.11 udp dport 53 dnat to ` + resolverAddr + `
		ip daddr 127.0.0.11 tcp dport 53 dnat to ` + resolverAddr + `
	}
}
`,
		IPv4: iptablesInput + `COMMIT
*nat
-A OUTPUT -p tcp -d ` + addresses + ` -j REDIRECT --to-ports 1
-A OUTPUT -p udp -d 127.0.0.11 --dport 53 -j DNAT --to-destination ` + resolverAddr + `
-A OUTPUT -p tcp -d 127.0.0.11 --dport 53 -j DNAT --to-destination ` + resolverAddr + `
COMMIT
`,
		IPv6: iptablesInput + "-A INPUT -p ipv6-icmp -j ACCEPT\nCOMMIT\n",
	}
}

// internalRules keep a container from connecting out. A packet for a sibling or the resolver has a loopback address
// by then, but the filter still sees its former interface.
var internalRules = Rules{
	Nft: `table inet supnode {
	chain internal {
		type filter hook output priority 10;
		oifname "lo" accept
		ip daddr 127.0.0.0/8 accept
		reject
	}
}
`,
	IPv4: `*filter
-A OUTPUT ! -o lo ! -d 127.0.0.0/8 -j REJECT
COMMIT
`,
	IPv6: `*filter
-A OUTPUT ! -o lo -j REJECT
COMMIT
`,
}

// The kernel would complete a handshake with the listener whether or not the sibling listens. The gate
// therefore holds each SYN in a netfilter queue until the proxy has decided. While no proxy reads the queue,
// as during a restart in place, packets pass and connections wait in the listener's backlog.
var gateRules = Rules{
	Nft: `table ip supnode {
	chain gate {
		type filter hook output priority -150;
		ip daddr ` + addresses + ` tcp flags & (fin | syn | rst | ack) == syn queue num 0 bypass
	}
	chain refuse {
		type filter hook output priority 0;
		meta mark 1 tcp flags & (fin | syn | rst | ack) == syn reject with tcp reset
	}
}
`,
	IPv4: `*mangle
-A OUTPUT -p tcp --syn -d ` + addresses + ` -j NFQUEUE --queue-bypass
COMMIT
*filter
-A OUTPUT -p tcp -m mark --mark 1 --syn -j REJECT --reject-with tcp-reset
COMMIT
`,
}
