//go:build linux

package guardian

import (
	"testing"
	"time"

	"github.com/supnode/supnode/node/internal/guardian/internal/boottime"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
)

// A freeze reads no keepalives, and may wait for seconds on a slow log.
func TestWatchdogDoesNotExpireDuringAFreeze(t *testing.T) {
	r := newRig(t)
	r.waitStarted(r.start(Program{Command: "/bin/sleep", Args: []string{"1000"}, Watchdog: sup.Of(time.Hour)}))
	var thaw func()
	await.Nil(t, "the runner freezes", func() (err error) { thaw, err = r.Freeze(t.Context()); return err })
	c := r.sentTasks()[0]
	c.notify.deadline = boottime.Now()
	r.touch(c.id(), func(*task) {}) // as its timer would
	thaw()
	r.inLoop(func() {
		if c.notify.aborted || c.notify.deadline <= boottime.Now() {
			t.Errorf("the watchdog was not reset: %+v", c.notify)
		}
	})
}
