package proxy

import (
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/supnode/supnode/node/internal/guardian"
	"github.com/supnode/supnode/test/machine"
)

func routeTo(l net.Listener) *guardian.Route {
	var stat syscall.Stat_t
	must(l.(*net.TCPListener).SyscallConn()).Control(func(fd uintptr) { syscall.Fstat(int(fd), &stat) })
	return &guardian.Route{To: l.Addr().(*net.TCPAddr).AddrPort(), Socket: uint32(stat.Ino), Valid: time.Second}
}

func TestShortcutCountsAsOneConnectionUntilItsLastEnds(t *testing.T) {
	l := must(net.Listen("tcp4", "127.0.0.1:0"))
	defer l.Close()
	synctest.Test(t, func(t *testing.T) {
		var s shortcuts
		var released atomic.Bool
		first := &passedConn{release: func() { released.Store(true) }}
		s.add(Target{}, routeTo(l), first)
		first.release()
		if s.dial(t.Context(), Target{LastResort: true}) != nil {
			t.Error("another target used the shortcut")
		}
		conn := s.dial(t.Context(), Target{})
		if conn == nil {
			t.Fatal("the shortcut failed")
		}
		time.Sleep(2 * time.Second)
		if s.dial(t.Context(), Target{}) != nil || released.Load() {
			t.Error("the shortcut must expire, but count while its connection is open")
		}
		conn.Close()
		if !released.Load() {
			t.Error("the node was not told of the end")
		}
	})
}

func TestShortcutRefusesAnotherProgramAtTheAddress(t *testing.T) {
	l := must(net.Listen("tcp4", machine.Addr()))
	route := routeTo(l)
	l.Close()
	defer must(net.Listen("tcp4", route.To.String())).Close()
	synctest.Test(t, func(t *testing.T) {
		var s shortcuts
		s.add(Target{}, route, &passedConn{release: func() {}})
		if s.dial(t.Context(), Target{}) != nil {
			t.Error("the shortcut led to another socket")
		}
	})
}
