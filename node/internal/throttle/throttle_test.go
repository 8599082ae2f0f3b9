package throttle

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func busyFor(d time.Duration) Busy {
	until := time.Now().Add(d)
	return func() bool { return time.Now().Before(until) }
}

func TestF3BusyNodeLeavesWorkATenthOfTheTime(t *testing.T) {
	const step = slice / 10
	for name, c := range map[string]struct {
		work, busy, wantRest time.Duration
		cancelled            bool
	}{
		"little work":      {work: slice - step, busy: time.Hour},
		"not busy":         {work: 5 * slice},
		"busy":             {work: 5 * slice, busy: time.Hour, wantRest: 45 * slice},
		"busy for a while": {work: 5 * slice, busy: 3 * slice, wantRest: 2 * slice},
		"shutdown":         {work: 5 * slice, busy: time.Hour, cancelled: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			if c.cancelled {
				cancel()
			}
			began, pace := time.Now(), busyFor(c.busy).Pacer(ctx)
			for range c.work / step {
				time.Sleep(step)
				pace()
			}
			if got := time.Since(began) - c.work; got != c.wantRest {
				t.Errorf("%s: rested for %s, want %s", name, got, c.wantRest)
			}
		})
	}
}

// slowConn takes a minute for each read and write.
type slowConn struct{ net.Conn }

func (slowConn) Read([]byte) (int, error)      { time.Sleep(time.Minute); return 0, nil }
func (c slowConn) Write(p []byte) (int, error) { return c.Read(p) }

func TestF3TransferRestsButNotForItsWaits(t *testing.T) {
	for name, transfer := range map[string]func(net.Conn, []byte) (int, error){"read": net.Conn.Read, "write": net.Conn.Write} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			_, err := transfer(busyFor(time.Hour).Conn(slowConn{}), nil)
			if rest := time.Since(began) - time.Minute; err != nil || rest != 9*slice {
				t.Errorf("a %s returned %v after a rest of %s, want %s", name, err, rest, 9*slice)
			}
		})
	}
}
