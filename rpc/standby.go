package rpc

import (
	"context"
	"slices"
	"sync"
)

// standbyConns is the number of idle connections kept to each server. A new leader needs one for
// heartbeats, one for log entries and one for confirmation rounds.
const standbyConns = 3

// Preconnect opens idle connections to the given servers for later use by Dial, and closes those to
// other servers. Followers otherwise first connect during an election, where a handshake can take
// longer than the election timeout. Call it periodically, from one goroutine.
func (l *Layer[A]) Preconnect(ctx context.Context, servers []A) {
	_, checksIdle := l.port.listener.(interface{ ChecksIdleConns() })
	if l.port.cfg.Dial != nil && !checksIdle {
		return // only TCP sockets and those of package virtual can be checked while idle
	}
	missing := map[A]int{}
	for _, s := range servers {
		missing[s] = standbyConns
	}
	var unwanted []*raftConn
	l.mu.Lock()
	for c := range l.conns {
		switch s := A(c.standbyFor); {
		case s == "":
		case slices.Contains(servers, s) && c.usable():
			missing[s]--
		default:
			c.standbyFor = ""
			unwanted = append(unwanted, c)
		}
	}
	l.mu.Unlock()
	for _, c := range unwanted {
		c.Close()
	}
	var dials sync.WaitGroup
	defer dials.Wait()
	for s, n := range missing {
		for range n {
			dials.Go(func() {
				if c, err := l.dial(ctx, s); err == nil {
					l.mu.Lock()
					defer l.mu.Unlock()
					c.standbyFor = string(s)
				}
			})
		}
	}
}

// takeStandby returns an idle connection to a server, or nil.
func (l *Layer[A]) takeStandby(server A) *raftConn {
	l.mu.Lock()
	defer l.mu.Unlock()
	for c := range l.conns {
		if A(c.standbyFor) == server && c.usable() {
			c.standbyFor = ""
			return c
		}
	}
	return nil
}

// usable reports whether an idle connection is known to be open at both ends.
func (c *conn) usable() bool {
	if virtual, ok := socketOf(c).(interface{ IsOpen() bool }); ok {
		return virtual.IsOpen()
	}
	writable, hungUp := newSocketPoller(socketOf(c))()
	return writable && !hungUp
}
