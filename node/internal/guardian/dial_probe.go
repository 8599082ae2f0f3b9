//go:build linux

package guardian

import (
	"context"
	"fmt"
	"net"

	proxyproto "github.com/pires/go-proxyproto"
	sup "github.com/supnode/supnode/supervisor"
)

// networkProbe returns the function that performs a TCP or HTTP probe of a task.
func (r *Runner) networkProbe(t *task, l sup.Liveness) func(context.Context) error {
	dial, url := new(net.Dialer).DialContext, l.HTTP
	switch port := t.program.ownPort(l.TCP, l.HTTP); {
	case port != 0:
		url = fmt.Sprintf("http://localhost:%d%s", port, url)
		dial = func(ctx context.Context, _, _ string) (net.Conn, error) {
			conn, err := r.dialService(ctx, t, port, uncached)
			if err != nil {
				return nil, err
			}
			return conn, nil
		}
	case t.program.ownNetwork():
		dial = r.containerDialer(t)
	case t.starting():
		dial = r.readinessDialer(t)
	}
	if l.TCP != "" {
		return func(ctx context.Context) error { return probeTCP(ctx, dial, l.TCP) }
	}
	routeHeaders := t.routeHeaders(l.HTTP)
	// Only a new spec must show that it accepts the route's host.
	newVersion := routeHeaders != nil && t.starting() && !t.spawn.Route.Proven
	return t.negotiateProxyHeader(dial, func(ctx context.Context, dial dialFunc) error {
		return probeAsVisitor(ctx, dial, url, routeHeaders, l.Headers, newVersion)
	})
}

// negotiateProxyHeader tries a probe with and without the PROXY header until one form has succeeded. The
// manifest cannot tell which the command needs, because a port may be published in both ways.
func (t *task) negotiateProxyHeader(dial dialFunc, probe func(context.Context, dialFunc) error) func(context.Context) error {
	use := &t.probes.proxyHeader // omit says which form to try first, and known that this form has worked
	return func(ctx context.Context) (failure error) {
		if len(t.spawn.ProxyPorts) == 0 {
			return probe(ctx, dial)
		}
		omitFirst := use.omit.Load()
		for _, omit := range []bool{omitFirst, !omitFirst} {
			form, how := dial, "without"
			if !omit {
				form, how = t.withProxyHeader(dial), "with"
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

// withProxyHeader returns a dialer that sends a version 1 PROXY header to the local ports that are
// published with proxy_protocol, as real traffic does.
func (t *task) withProxyHeader(dial dialFunc) dialFunc {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		from, to := conn.LocalAddr().(*net.TCPAddr), conn.RemoteAddr().(*net.TCPAddr)
		if local := to.IP.IsLoopback() || to.IP.Equal(from.IP); !local || !t.expectsProxyHeader(to.Port) {
			return conn, nil
		}
		if _, err := proxyproto.HeaderProxyFromAddrs(1, from, to).WriteTo(conn); err != nil {
			conn.Close()
			return nil, err
		}
		return conn, nil
	}
}
