package admin

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"

	"github.com/supnode/supnode/internal/api/httpserver"
	"github.com/supnode/supnode/internal/host/localpeer"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// proxyHeaders reveal that a request was forwarded, so that the user of its connection says nothing about the client.
var proxyHeaders = []string{"Forwarded", "Via", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Real-Ip"}

// testNetwork has the address that package httptest gives its requests. No machine may use it (RFC 5737).
var testNetwork = netip.MustParsePrefix("192.0.2.0/24")

// checkStranger admits only root and the node's own user to a node without tokens. If the leader has tokens,
// it also admits the clients that the leader accepts.
func (g *gate) checkStranger(r *http.Request) (p *sup.Problem) {
	if g.insecure || g.requiresTokens() {
		return nil
	}
	err := g.checkSender(r)
	switch {
	case err == nil:
		return nil
	case !g.node.LeaderHasTokens():
		return &sup.Problem{Code: sup.CodeForbidden, Detail: fmt.Sprintf(
			"this node has no tokens and admits only root and its own user, but %s; run the client as one of them on the node's host, "+
				"or set admin.tokens_file", err)}
	}
	err = g.node.Permit(rpc.ForClient(r.Context(), rpc.Client{Token: bearerOf(r), Role: Viewer}))
	if err != nil && !errors.As(err, &p) {
		p = &sup.Problem{Code: sup.CodeNoLeader, Detail: err.Error()}
	}
	return p
}

// checkSender returns an error unless a request comes straight from a trusted user of this host.
func (g *gate) checkSender(r *http.Request) error {
	for _, name := range proxyHeaders {
		if r.Header.Get(name) != "" {
			return fmt.Errorf("a proxy has forwarded the request (%s)", name)
		}
	}
	if r.Proto == "HTTP/1.0" { // as nginx forwards it by default, without any header
		return errors.New("the request uses HTTP/1.0, as proxies do")
	}
	local, served := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	remote, err := netip.ParseAddrPort(r.RemoteAddr)
	_, isTCP := local.(*net.TCPAddr)
	switch {
	case !served && (r.RemoteAddr == "" || testNetwork.Contains(remote.Addr())): // the program has made the request itself
		return nil
	case !isTCP && err != nil && served: // a listener in memory
		return nil
	case err != nil:
		return fmt.Errorf("the client's address %.80q is unknown", r.RemoteAddr)
	}
	// The owner of a socket stays the same, and asking the kernel takes four system calls.
	return httpserver.CheckOnce(r, func() error { return localpeer.CheckClient(local, net.TCPAddrFromAddrPort(remote), g.guests...) })
}
