package rollout

import (
	"os"
	"os/signal"
	"sync"

	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/supervisor"
)

// An interruptNotice tells a user who presses Ctrl-C that the request stays queued.
type interruptNotice struct {
	sess *session.Session
	sup  supervisor.Name
	stop func() // nil unless it is enabled
}

func (n *interruptNotice) enable(on bool) {
	switch {
	case on && n.stop == nil && !signal.Ignored(os.Interrupt):
		signals := make(chan os.Signal, 1)
		signal.Notify(signals, os.Interrupt)
		var wg sync.WaitGroup
		wg.Go(func() {
			if _, interrupted := <-signals; interrupted {
				n.sess.Notef("supnode: interrupted, but the request stays queued; to follow it, run `supnode wait %s`\n", n.sup)
				signal.Stop(signals)
				raiseInterrupt()
			}
		})
		n.stop = func() {
			signal.Stop(signals)
			close(signals)
			wg.Wait()
		}
	case !on && n.stop != nil:
		n.stop()
		n.stop = nil
	}
}

// raiseInterrupt lets the signal end the process, so that a calling shell script also stops.
func raiseInterrupt() {
	if self, err := os.FindProcess(os.Getpid()); err == nil {
		_ = self.Signal(os.Interrupt) // if this fails, a second Ctrl-C ends the process
	}
}
