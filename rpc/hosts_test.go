package rpc

import (
	"context"
	"errors"
	"net"
	"os"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

const (
	serverName = "n2.test:7101"
	oldHost    = "127.0.0.2:7101"
	newHost    = "127.0.0.3:7101"
)

// fakeNetwork is a name server and some hosts. A host that is not listed drops packets.
type fakeNetwork struct {
	mu      sync.Mutex // guards the fields below
	answer  []string   // nil = no such host
	delay   time.Duration
	lookups int
	accepts map[string]bool // false = refuses
}

func (n *fakeNetwork) set(delay time.Duration, answer []string, accepts map[string]bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.delay, n.answer, n.accepts = delay, answer, accepts
}

func (n *fakeNetwork) resolve(ctx context.Context, _ string) ([]string, error) {
	n.mu.Lock()
	n.lookups++
	answer, delay := n.answer, n.delay
	n.mu.Unlock()
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-time.After(delay):
	}
	if answer == nil {
		return nil, &net.DNSError{Err: "no such host", IsNotFound: true}
	}
	return answer, nil
}

type fakeConn struct {
	net.Conn
	to string
}

// RemoteAddr is not that of a socket, whose user the port would check.
func (fakeConn) RemoteAddr() net.Addr { return &net.UnixAddr{} }

func (fakeConn) Close() error { return nil }

func (n *fakeNetwork) dial(ctx context.Context, _, addr string) (net.Conn, error) {
	n.mu.Lock()
	accepts, up := n.accepts[addr]
	n.mu.Unlock()
	switch {
	case !up:
		<-ctx.Done()
		return nil, ctx.Err()
	case !accepts:
		return nil, &net.OpError{Op: "dial", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
	}
	return fakeConn{to: addr}, nil
}

// port returns a port that only dials.
func (n *fakeNetwork) port(t *testing.T, known map[string]string) *Port {
	p := &Port{cfg: Config{Node: "n1", Insecure: true, KnownHosts: known}, ctx: t.Context()}
	p.names = newHostDialer(p)
	p.names.resolve, p.names.dial = n.resolve, n.dial
	t.Cleanup(p.tasks.Wait)
	return p
}

func dialServer(p *Port) (reached string, took time.Duration, err error) {
	ctx, cancel := context.WithTimeout(p.ctx, DefaultHandshakeTimeout)
	defer cancel()
	began := time.Now()
	c, err := p.dialSocket(ctx, serverName, "n2")
	if err == nil {
		reached = c.(fakeConn).to
	}
	return reached, time.Since(began), err
}

func TestDialSurvivesNameServerFaults(t *testing.T) {
	const silent = time.Hour
	moved, onlyOld, onlyNew := []string{newHost}, map[string]bool{oldHost: true}, map[string]bool{newHost: true}
	for name, c := range map[string]struct {
		delay   time.Duration
		answer  []string
		accepts map[string]bool
		want    string // "" = refused
		within  time.Duration
	}{
		"silent name server":           {silent, nil, onlyOld, oldHost, lookupGrace},
		"name is gone":                 {0, nil, onlyOld, oldHost, 0},
		"wrong address that is silent": {0, moved, onlyOld, oldHost, nextAddressDelay},
		"wrong address that refuses":   {0, moved, map[string]bool{oldHost: true, newHost: false}, oldHost, 0},
		"additional address":           {0, []string{newHost, oldHost}, onlyOld, oldHost, 0},
		"refusal is not delayed":       {silent, nil, map[string]bool{oldHost: false}, "", lookupGrace},
		"host is replaced":             {time.Millisecond, moved, map[string]bool{oldHost: true, newHost: true}, newHost, time.Millisecond},
		"late answer for a moved host": {time.Second, moved, onlyNew, newHost, time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := &fakeNetwork{answer: []string{oldHost}, accepts: onlyOld}
				first := n.port(t, nil)
				if _, _, err := dialServer(first); err != nil {
					t.Fatal(err)
				}
				restarted := n.port(t, first.KnownHosts())
				n.set(c.delay, c.answer, c.accepts)
				for _, p := range []*Port{first, restarted} {
					got, took, err := dialServer(p)
					if got != c.want || took > c.within || c.want == "" && !errors.Is(err, syscall.ECONNREFUSED) {
						t.Errorf("restarted = %t: reached %q after %s with error %v; want %q within %s", p == restarted, got, took, err, c.want, c.within)
					}
				}
			})
		})
	}
}

// The resolver takes five seconds to give up on the first of two name servers.
func TestLookupOutlivesTheDialThatBeganIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &fakeNetwork{delay: 5 * time.Second, answer: []string{oldHost}, accepts: map[string]bool{oldHost: true}}
		p := n.port(t, nil)
		for range 2 {
			if _, _, err := dialServer(p); !errors.Is(err, context.DeadlineExceeded) {
				t.Fatalf("dialing before the answer: %v", err)
			}
		}
		if got, took, err := dialServer(p); got != oldHost || took != time.Second || n.lookups != 1 {
			t.Errorf("reached %q after %s and %d lookups: %v", got, took, n.lookups, err)
		}
	})
}

func TestUnknownNameFailsWithTheResolversError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := new(fakeNetwork).port(t, map[string]string{serverName: "not an address"})
		if _, _, err := dialServer(p); !errors.As(err, new(*net.DNSError)) || len(p.KnownHosts()) > 0 {
			t.Errorf("error %v, known hosts %v", err, p.KnownHosts())
		}
	})
}
