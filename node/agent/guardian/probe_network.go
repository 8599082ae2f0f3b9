//go:build linux

package guardian

import (
	"context"
	"fmt"
	"net"
	"strings"

	proxyproto "github.com/pires/go-proxyproto"

	sup "github.com/supnode/supnode/supervisor"
)

// networkProbe returns the function that performs a TCP or HTTP probe of a task.
func (r *Runner) networkProbe(c *task, l sup.Liveness) func(context.Context) error {
	dial, url := new(net.Dialer).DialContext, l.HTTP
	switch {
	case strings.HasPrefix(url, "/"):
		url = fmt.Sprintf("http://localhost:%d%s", c.program.port(0), url)
		dial = func(ctx context.Context, _, _ string) (net.Conn, error) {
			conn, err := r.dialService(ctx, c, c.program.port(0), 0)
			if err != nil {
				return nil, err
			}
			return conn, nil
		}
	case c.program.ownNetwork():
		dial = r.containerDialer(c)
	case c.starting():
		dial = r.readinessDialer(c)
	}
	if l.TCP != "" {
		return func(ctx context.Context) error { return probeTCP(ctx, dial, l.TCP) }
	}
	return func(ctx context.Context) error { return probeHTTP(ctx, c.withProxyHeader(dial), url) }
}

// withProxyHeader begins the connections to a local port with the header that its traffic has.
func (c *task) withProxyHeader(dial dialing) dialing {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		from, to := conn.LocalAddr().(*net.TCPAddr), conn.RemoteAddr().(*net.TCPAddr)
		if local := to.IP.IsLoopback() || to.IP.Equal(from.IP); !local || !c.expectsProxyHeader(to.Port) {
			return conn, nil
		}
		if _, err := proxyproto.HeaderProxyFromAddrs(1, from, to).WriteTo(conn); err != nil {
			conn.Close()
			return nil, err
		}
		return conn, nil
	}
}
