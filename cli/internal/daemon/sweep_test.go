package daemon

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sys/unix"
)

func TestInheritedPortStaysOpenUntilASweepSucceeds(t *testing.T) {
	var port [2]int // a pipe shows when its write end closes
	if err := errors.Join(unix.Pipe(port[:]), unix.SetNonblock(port[0], true)); err != nil {
		t.Fatal(err)
	}
	defer unix.Close(port[0])
	t.Setenv("NOTIFY_SOCKET", filepath.Join(t.TempDir(), "none"))
	t.Setenv("FDSTORE", "1")
	t.Setenv("LISTEN_PID", strconv.Itoa(os.Getpid()))
	t.Setenv("LISTEN_FDNAMES", strings.Repeat(":", port[1]-firstPassedFD)+storedPort)
	defer func(original func(context.Context) (int, error)) { killLeftovers = original }(killLeftovers)
	for _, failure := range []error{errors.New("a process survives"), nil} {
		killLeftovers = func(context.Context) (int, error) { return 0, failure }
		err := (&service{log: hclog.NewNullLogger()}).reclaimPort(t.Context())
		_, open := unix.Read(port[0], make([]byte, 1))
		if !errors.Is(err, failure) || (open != nil) != (failure != nil) {
			t.Errorf("after a sweep that returned %v, got %v, and reading the port gave %v", failure, err, open)
		}
	}
}
