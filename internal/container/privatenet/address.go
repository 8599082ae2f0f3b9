package privatenet

import (
	"context"
	"crypto/sha256"
	"net/netip"
	"strings"
)

// addresses is the range of AddressOf. It is reserved and not routed.
const addresses = "240.0.0.0/5"

// AddressOf returns the address of a name. It is a hash, so that all containers and proxies agree on it
// without any state, and an address that a program has cached never comes to mean another name.
func AddressOf(name string) netip.Addr {
	sum := sha256.Sum256([]byte(strings.ToLower(name)))
	return netip.AddrFrom4([4]byte{240 | sum[0]&7, sum[1], sum[2], sum[3]})
}

type clientKey struct{}

// WithClient returns the context of a connection that is made on behalf of a client. A client on loopback
// is left out, because images such as PostgreSQL's would ask it for no password.
func WithClient(ctx context.Context, client netip.Addr) context.Context {
	if client.IsLinkLocalUnicast() { // it is on another machine, but its address is valid only on one link
		client = pseudoIPv4(client)
	} else if !client.IsGlobalUnicast() {
		client = netip.Addr{}
	}
	return context.WithValue(ctx, clientKey{}, client.Unmap())
}

// ClientOf returns the address from WithClient, or the zero address.
func ClientOf(ctx context.Context) netip.Addr {
	client, _ := ctx.Value(clientKey{}).(netip.Addr)
	return client
}

// pseudoIPv4 returns the address under which a program without IPv6 sees a client. It is in 248.0.0.0/6,
// which is reserved but is not among the private ranges.
func pseudoIPv4(client netip.Addr) netip.Addr {
	hash := AddressOf(client.String()).As4()
	hash[0] = 248 | hash[0]&3
	return netip.AddrFrom4(hash)
}
