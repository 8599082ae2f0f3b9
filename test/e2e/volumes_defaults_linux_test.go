//go:build integration

package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/test/harness"
)

// saver returns a child with a volume that takes some seconds to save when it is stopped.
func (h *volumeHosts) saver(id string, seconds int, more string) string {
	script := fmt.Sprintf("trap 'sleep %d; touch saved.%s; exit' TERM; touch up.$SUPNODE_INCARNATION; while :; do sleep 0.1; done", seconds, id)
	return fmt.Sprintf(`{id: %s, command: /bin/sh, args: [-c, %q], dir: %s, volumes: [%[1]s], stop_signal_to: main,
  ready: {command: [/bin/sh, -c, "test -e %[3]s/up.$SUPNODE_INCARNATION"]}, %s}`, id, script, h.Dir, more)
}

func TestForcedKillIsReported(t *testing.T) {
	t.Parallel()
	h := &volumeHosts{harness.Start(t, harness.Config{Nodes: 1, Volumes: true, Timing: harness.Lease(time.Second, 10*time.Second)})}
	h.manifest(h.saver("db", 1000, "shutdown_timeout: 100ms"))
	h.Run(apply)
	const warning = "warning: killed app/db: did not stop within 100ms"
	h.Run("supnode restart app/db", warning)
	h.manifest(h.saver("db", 1001, "shutdown_timeout: 100ms"))
	h.Run(apply, warning)
	h.Run("supnode events", "did not stop within 100ms")
	if out := h.Run("supnode restart --now app/db"); strings.Contains(out, "warning") {
		t.Error("a kill on request is reported as a surprise")
	}
	h.Run("supnode cluster shutdown --yes")
	h.Await("supnode events", "killed app/db, which did not stop in time")
}

func TestFinalSaveOutlastsShutdownOfNode(t *testing.T) {
	t.Parallel()
	h := &volumeHosts{harness.Start(t, harness.Config{
		Nodes: 1, Volumes: true, Timing: harness.Lease(time.Second, 10*time.Second), ShutdownTimeout: 30 * time.Second, // the default
	})}
	h.manifest(h.saver("db", 32, ""))
	h.Run(apply)
	h.Must(h.Node("n1").Term())
	_, err := h.Node("n1").Wait(h.Ctx)
	h.Must(err)
	h.Run("test -e saved.db")
}
