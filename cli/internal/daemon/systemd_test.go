package daemon

import (
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
)

// The service manager gets readiness and status notifications, and watchdog pings while the node is
// responsive.
func TestServiceManagerIsNotified(t *testing.T) {
	path := filepath.Join(t.TempDir(), "notify")
	manager, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer manager.Close()
	t.Setenv("NOTIFY_SOCKET", path)
	t.Setenv("WATCHDOG_USEC", "30000")
	heard := func(within time.Duration) string {
		b := make([]byte, 1024)
		_ = manager.SetReadDeadline(time.Now().Add(within))
		n, _ := manager.Read(b)
		return string(b[:n])
	}
	s := &service{log: hclog.NewNullLogger()}
	s.status("waits: n2 at 10.0.0.2:7101:\nrefused")
	if got, want := heard(10*time.Second), "STATUS=waits: n2 at 10.0.0.2:7101: refused"; got != want {
		t.Fatalf("heard %q, not %q", got, want)
	}
	hangs := make(chan struct{})
	began := make(chan struct{}, 1)
	s.watch(func() {
		select {
		case began <- struct{}{}:
		default:
		}
		<-hangs
	})
	end := s.startWatchdog(t.Context())
	<-began
	if got := heard(200 * time.Millisecond); got != "" {
		t.Errorf("got notification %q from a hung node", got)
	}
	close(hangs)
	for range 3 {
		if got := heard(10 * time.Second); got != "WATCHDOG=1" {
			t.Fatalf("heard %q", got)
		}
	}
	end()
}
