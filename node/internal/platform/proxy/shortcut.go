package proxy

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/supnode/supnode/node/internal/guardian"
)

// A shortcut lets the proxy repeat a dial by itself for a moment. Asking the node each time would add half
// to the time of a new connection, and let a flood use the node's CPU. The node counts all the
// connections of a shortcut as the one that came with it.
type shortcut struct {
	route   *guardian.Route
	release func() // of that connection
	users   int    // open connections, and one until it expires; guarded by shortcuts.mu
}

// shortcuts holds those that have not expired.
type shortcuts struct {
	mu       sync.Mutex
	byTarget map[Target]*shortcut
}

// add makes a shortcut of a connection and its route.
func (s *shortcuts) add(t Target, route *guardian.Route, conn *passedConn) {
	next := &shortcut{route: route, release: conn.release, users: 2}
	conn.release = s.releaser(next)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byTarget == nil {
		s.byTarget = map[Target]*shortcut{}
	}
	s.byTarget[t] = next
	time.AfterFunc(route.Valid, func() {
		s.mu.Lock()
		if s.byTarget[t] == next {
			delete(s.byTarget, t)
		}
		s.mu.Unlock()
		s.releaser(next)()
	})
}

// releaser returns a function that removes one user.
func (s *shortcuts) releaser(of *shortcut) func() {
	return sync.OnceFunc(func() {
		s.mu.Lock()
		of.users--
		last := of.users == 0
		s.mu.Unlock()
		if last {
			of.release()
		}
	})
}

// dial returns nil if there is no shortcut or it fails. The node then decides.
func (s *shortcuts) dial(ctx context.Context, t Target) net.Conn {
	s.mu.Lock()
	found := s.byTarget[t]
	if found == nil {
		s.mu.Unlock()
		return nil
	}
	found.users++
	s.mu.Unlock()
	release := s.releaser(found)
	conn, err := found.route.Dial(ctx)
	if err != nil {
		release()
		return nil
	}
	return &shortcutConn{conn, release}
}

type shortcutConn struct {
	*net.TCPConn
	release func()
}

func (c *shortcutConn) Close() error {
	defer c.release()
	return c.TCPConn.Close()
}
