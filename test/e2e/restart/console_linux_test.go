package restart

import (
	"os"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

func TestRestartEndsConsolesAndKeepsTheirChild(t *testing.T) {
	machine.SkipUnlessLong(t)
	t.Parallel()
	h := newHost(t, "n1", nil).start()
	w := h.startWeb("n1", "")
	ended := make(chan error, 1)
	go func() {
		_, err := h.try("exec", "app/web", "--", "/bin/sh", "-c", `touch "$0"; sleep 999`, h.path("started"))
		ended <- err
	}()
	await.True(t, "the program runs", func() bool { _, err := os.Stat(h.path("started")); return err == nil })
	h.Says("audit: exec started")
	h.supnode("nodes", "restart", "n1")
	if <-ended == nil {
		t.Error("the interrupted console succeeded")
	}
	w.expect("/?after", w.identity)
	if out := h.supnode("exec", "app/web", "--", "/bin/sh", "-c", "echo $ROLE"); strings.TrimSpace(out) != "web" {
		t.Errorf("got %q, want the child's variable", out)
	}
	h.Says("audit: exec ended")
}
