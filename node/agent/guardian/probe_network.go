//go:build linux

package guardian

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"

	proxyproto "github.com/pires/go-proxyproto"

	sup "github.com/supnode/supnode/supervisor"
)

// networkProbe returns the function that performs a TCP or HTTP probe of a task.
func (r *Runner) networkProbe(c *task, l sup.Liveness) func(context.Context) error {
	dial, url := new(net.Dialer).DialContext, l.HTTP
	switch port := c.program.ownPort(l.TCP, l.HTTP); {
	case port != 0:
		url = fmt.Sprintf("http://localhost:%d%s", port, url)
		dial = func(ctx context.Context, _, _ string) (net.Conn, error) {
			conn, err := r.dialService(ctx, c, port, 0)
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
	routed := c.routeHeaders(l.HTTP)
	newVersion := routed != nil && c.starting() && !c.spawn.Route.Proven
	return c.negotiateProxyHeader(dial, func(ctx context.Context, dial dialing) error {
		return probeAsVisitor(ctx, dial, url, routed, l.Headers, newVersion)
	})
}

// proxyHeaderUse is what the probes of a command have learned about the PROXY protocol.
type proxyHeaderUse struct{ omit, known atomic.Bool }

// negotiateProxyHeader tries a probe with and without the PROXY header until one form has succeeded. The
// manifest cannot tell which the command needs, because a port may be published in both ways.
func (c *task) negotiateProxyHeader(dial dialing, probe func(context.Context, dialing) error) func(context.Context) error {
	use := &c.proxyHeader
	return func(ctx context.Context) (failure error) {
		if len(c.spawn.ProxyPorts) == 0 {
			return probe(ctx, dial)
		}
		first := use.omit.Load()
		for _, omit := range []bool{first, !first} {
			form, how := dial, "without"
			if !omit {
				form, how = c.withProxyHeader(dial), "with"
			}
			err := probe(ctx, form)
			switch {
			case use.known.Load():
				return err
			case err == nil:
				use.omit.Store(omit)
				use.known.Store(true)
				return nil
			case ctx.Err() != nil: // the next probe gives the other form its time
				use.omit.Store(!omit)
				return err
			case failure == nil:
				failure = err
			case err.Error() != failure.Error():
				failure = fmt.Errorf("%w; %s the PROXY header: %w", failure, how, err)
			}
		}
		return failure
	}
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
