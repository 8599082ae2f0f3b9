//go:build mutants

package guardian

import (
	"testing"
	"time"

	"github.com/supnode/supnode/test/await"
	"golang.org/x/sys/unix"
)

// With mutant 15, the commands of a stopped supnode keep running past the deadline.
func TestMutant15RunsPastDeadline(t *testing.T) {
	t.Setenv("SUPNODE_MUTANT", "guardian_no_deadline")
	dir := t.TempDir()
	one, file := ticker(dir, "tick")
	l := startNodeProcess(t, nodeConfig{Dir: dir, TTL: time.Second, Renew: 50 * time.Millisecond, Programs: []Program{one}})
	waitTicks(t, file)
	l.signal(unix.SIGSTOP)
	deadline := lastDeadline(t, dir)
	await.True(t, "a tick well after the deadline", func() bool {
		_, last, _ := ticks(file)
		return last > deadline+int64(2*late)
	})
}
