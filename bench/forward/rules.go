package main

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"

	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/machine"
)

// pageBytes is the size of the page that is compressed.
const pageBytes = 32 << 10

// newPage returns HTML that shrinks to about a quarter, as real pages do.
func newPage() (page []byte) {
	random := rand.New(rand.NewPCG(1, 1))
	for len(page) < pageBytes {
		page = fmt.Appendf(page, `<li class="item"><a href="/products/%x">Product %d</a> <span class="price">%d.%02d</span></li>`,
			random.Uint64(), random.IntN(1e6), random.IntN(1000), random.IntN(100))
	}
	return page[:pageBytes]
}

// rules compares a protected route with an open one, and a compressing route with Caddy.
func (b *bench) rules(ctx context.Context) error {
	ctx, stopPeers := context.WithCancel(ctx)
	defer stopPeers()
	app := machine.Addr()
	open, errOpen := b.routedChild("open", app, `{hosts: [localhost], tls: "off"}`)
	guarded, errGuarded := b.routedChild("guarded", machine.Addr(), `{hosts: [guarded.test], tls: "off", password: users, allow: [127.0.0.1]}`)
	gzip, errGzip := b.routedChild("gzip", machine.Addr(), `{hosts: [gzip.test], tls: "off", compress: true}`)
	cert, errCert := b.storeCertificate(ctx)
	err := errors.Join(errOpen, errGuarded, errGzip, errCert,
		os.Chmod(b.Dir, 0o755), // as root, nginx has workers of another user
		os.WriteFile(filepath.Join(b.Dir, "page.html"), newPage(), 0o644),
		b.cli(ctx, "anna:sesame", "secrets", "put", "users"),
		b.apply(ctx, fmt.Sprintf("{name: web, children: [%s, %s, %s]}", open, guarded, gzip)))
	if err != nil {
		return err
	}
	peers, err := b.startWebPeers(ctx, app, cert, "encode gzip")
	if err != nil {
		return err
	}
	route, caddy := b.firstNode(), peers[1]
	for _, c := range []contender{route, caddy} {
		if err := cluster.Until(ctx, "the proxies", func(context.Context) error { return visit("http", c.addrs["http"]) }); err != nil {
			return err
		}
	}
	get := func(host, path, header string) []byte {
		return fmt.Appendf(nil, "GET %s HTTP/1.1\r\nHost: %s\r\n%s\r\n\r\n", path, host, header)
	}
	// A client without cookies is the worst case, because each response begins a session.
	login := "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte("anna:sesame"))
	const accept = "Accept-Encoding: gzip"
	lastChunk := []byte("\r\n0\r\n\r\n")
	return errors.Join(compareRequests("http", 0.9, []*variant{
		{name: "open route", proxy: route, request: get("localhost", "/", login)},
		{name: "route with password and allow", proxy: route, request: get("guarded.test", "/", login)},
	}), compareRequests("http", 1, []*variant{
		{name: "Caddy with gzip", proxy: caddy, request: get("localhost", "/page.html", accept), end: lastChunk},
		{name: "route with compress", proxy: route, request: get("gzip.test", "/page.html", accept), end: lastChunk},
	}))
}
