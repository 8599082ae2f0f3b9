package cli

import (
	"net"
	"path/filepath"
	"runtime/debug"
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

func TestEmbeddedVersionIsSupnodeVersion(t *testing.T) {
	t.Parallel()
	own := func(v string) debug.Module { return debug.Module{Path: module, Version: v} }
	dep := own("v1.2.0")
	fork := own("v1.2.0")
	fork.Replace = &debug.Module{Path: "example.org/fork", Version: "v1.2.1"}
	for want, info := range map[string]*debug.BuildInfo{
		"v1.3.0": {Main: own("v1.3.0")},
		"devel":  {Main: own("(devel)")},
		"v1.2.0": {Main: debug.Module{Path: "example.org/app", Version: "v9.0.0"}, Deps: []*debug.Module{{Path: "x", Version: "v3"}, &dep}},
		"v1.2.1": {Main: debug.Module{Path: "example.org/app"}, Deps: []*debug.Module{&fork}},
	} {
		if got := versionIn(info); got != want {
			t.Errorf("%v: %s, want %s", info, got, want)
		}
	}
}
