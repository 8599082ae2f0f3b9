package rpc

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"github.com/supnode/supnode/internal/poll"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// probeMinDelay and probeMaxDelay bound the pause between two dials of a probe.
	probeMinDelay = 5 * time.Millisecond
	probeMaxDelay = 250 * time.Millisecond
	// probeDial bounds one dial of a probe.
	probeDial = 2 * time.Second
)

type (
	dialFunc    = func(ctx context.Context, network, addr string) (net.Conn, error)
	resolveFunc = func(ctx context.Context, addr string) ([]string, error)
)

// crashReportPrefix precedes the JSON [sup.Crash] that a guardian writes, in plain text, to connections on
// the port of a node that was crashed by a child (S46).
const crashReportPrefix = "supnode-last-words "

// maxCrashReport limits a crash report, in bytes.
const maxCrashReport = 8 << 10

// LastWords encodes the crash report that a guardian serves after the node process and all of its
// commands have exited.
func LastWords(x *sup.Crash) []byte {
	text, err := json.Marshal(x)
	if err != nil {
		panic(err) // plain fields
	}
	return append([]byte(crashReportPrefix), text...)
}

// readCrashReport decodes a crash report, or returns nil.
func readCrashReport(said []byte) *sup.Crash {
	text, is := bytes.CutPrefix(said, []byte(crashReportPrefix))
	x := new(sup.Crash)
	if !is || json.Unmarshal(text, x) != nil {
		return nil
	}
	return x
}

// Probe dials addr over plain TCP until it has proof that the node is dead, and returns false if
// ctx is done first. Proof is a refused connection or a guardian's crash report at every address
// that the name resolves to (P2). An accepted connection is held until it closes. Timeouts and
// other errors prove nothing and are retried.
func (p *Port) Probe(ctx context.Context, addr string) (refused bool) {
	refused, _ = p.Inquire(ctx, addr)
	return refused
}

// Inquire is like Probe, but also returns the guardian's crash report, if any.
func (p *Port) Inquire(ctx context.Context, addr string) (refused bool, x *sup.Crash) {
	if p.cfg.Dial != nil {
		return probe(ctx, addr, p.cfg.Dial, func(context.Context, string) ([]string, error) { return []string{addr}, nil })
	}
	return probe(ctx, addr, (&net.Dialer{KeepAliveConfig: keepAlive}).DialContext, resolve)
}

func probe(ctx context.Context, addr string, dial dialFunc, resolve resolveFunc) (refused bool, x *sup.Crash) {
	pause := probeMinDelay
	for ctx.Err() == nil {
		began := time.Now()
		if refused, x := probeOnce(ctx, addr, dial, resolve); refused {
			return ctx.Err() == nil, x
		}
		if time.Since(began) > probeMaxDelay {
			pause = probeMinDelay // the connection was accepted, so redial promptly
			continue
		}
		poll.Sleep(ctx, pause)
		pause = min(2*pause, probeMaxDelay)
	}
	return false, nil
}

// probeOnce dials every address that addr resolves to, and reports whether all of them refused the
// connection or sent a crash report.
func probeOnce(ctx context.Context, addr string, dial dialFunc, resolve resolveFunc) (refused bool, x *sup.Crash) {
	targets, err := resolve(ctx, addr)
	if err != nil || len(targets) == 0 {
		return false, nil
	}
	for _, t := range targets {
		dctx, cancel := context.WithTimeout(ctx, probeDial)
		c, err := dial(dctx, "tcp", t)
		cancel()
		switch {
		case err == nil:
			if x = readCrashReport(hold(ctx, c)); x == nil {
				return false, nil
			}
		case !connectRefused(err):
			return false, nil
		}
	}
	return true, x
}

// hold keeps a connection open until the peer closes it or ctx is done, and returns the data
// received. While a guardian cleans up, connections wait unanswered in the backlog. The kernel resets
// them when the last listener closes (P0).
func hold(ctx context.Context, c net.Conn) (said []byte) {
	defer c.Close()
	stop := context.AfterFunc(ctx, func() { _ = c.SetReadDeadline(time.Unix(1, 0)) })
	defer stop()
	var b [512]byte
	for {
		n, err := c.Read(b[:])
		if len(said) < maxCrashReport {
			said = append(said, b[:n]...)
		}
		if err != nil {
			return said
		}
	}
}

// connectRefused reports whether connect(2) itself was refused. No other error proves a node dead.
func connectRefused(err error) bool {
	var op *net.OpError
	var sys *os.SyscallError
	return errors.As(err, &op) && op.Op == "dial" &&
		errors.As(op.Err, &sys) && sys.Syscall == "connect" && sys.Err == syscall.ECONNREFUSED
}

// resolve returns all addresses of a name. Dialing the name would report the error of only one.
func resolve(ctx context.Context, addr string) ([]string, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	if _, err := netip.ParseAddr(host); err == nil {
		return []string{addr}, nil
	}
	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return nil, err
	}
	var out []string
	for _, ip := range ips {
		out = append(out, net.JoinHostPort(ip.Unmap().String(), port))
	}
	return out, nil
}
