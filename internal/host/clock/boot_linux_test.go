package clock

import (
	"testing"

	"github.com/supnode/supnode/test/kernel"
)

func TestBootClockCountsSuspension(t *testing.T) {
	c, err := Boot()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	kernel.CheckLeaseClock(t, c.Now, func(at int64) int {
		c.After(at)
		return c.timer.fd
	})
}
