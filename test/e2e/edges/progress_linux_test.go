//go:build integration

package edges

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/harness"
)

// openTerminal returns both ends of a pseudo-terminal.
func openTerminal(t *testing.T) (screen, terminal *os.File) {
	screen, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Skip("needs /dev/ptmx:", err)
	}
	t.Cleanup(func() { screen.Close() })
	raw, err := screen.SyscallConn() // unlike Fd, it keeps deadlines working
	if err != nil {
		t.Fatal(err)
	}
	var number int
	_ = raw.Control(func(fd uintptr) {
		if err = unix.IoctlSetPointerInt(int(fd), unix.TIOCSPTLCK, 0); err == nil {
			number, err = unix.IoctlGetInt(int(fd), unix.TIOCGPTN)
		}
	})
	if err == nil {
		terminal, err = os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|syscall.O_NOCTTY, 0)
	}
	if err != nil {
		t.Skip("needs a pseudo-terminal:", err)
	}
	return screen, terminal
}

func TestDeployShowsProgressOnATerminal(t *testing.T) {
	t.Parallel()
	screen, terminal := openTerminal(t)
	h := harness.Start(t, harness.Config{Binary: program, Nodes: 1, Uploads: true})
	manifest, gate := h.Path("shop.yaml"), h.Path("gate")
	put(t, h.Path("app"), "#!/bin/sh\nexec sleep 1000\n#"+strings.Repeat("x", 1<<20))
	put(t, manifest, "{name: shop, children: [{id: web, bundle: ./app, command: ./app, init_timeout: 10m, ready: {command: [test, -e, "+gate+"]}}]}")
	apply := exec.CommandContext(t.Context(), program, "--addr", h.Node("n1").Admin, "apply", "--watch", "0", manifest)
	apply.Stderr = terminal
	err := apply.Start()
	if terminal.Close(); err != nil {
		t.Fatal(err)
	}
	var shown []byte
	_ = screen.SetReadDeadline(time.Now().Add(await.Timeout))
	for buffer := make([]byte, 4096); !strings.Contains(string(shown), "is unpacked on 1 node"); {
		n, err := screen.Read(buffer)
		if shown = append(shown, buffer[:n]...); err != nil {
			t.Fatalf("%v after %q", err, shown)
		}
	}
	wantOutput(t, string(shown), "app: uploaded ", " of 1.0 MiB", "app: copying to the servers")
	put(t, gate, "") // the apply has waited for this
	rest, _ := io.ReadAll(screen)
	if err := apply.Wait(); err != nil {
		t.Errorf("%v: %s", err, rest)
	}
}
