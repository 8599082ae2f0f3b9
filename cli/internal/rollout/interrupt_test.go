//go:build unix

package rollout

import (
	"os"
	"os/signal"
	"strings"
	"testing"

	"github.com/supnode/supnode/cli/internal/session"
)

func TestInterruptSaysThatTheRequestStaysQueued(t *testing.T) {
	caught := make(chan os.Signal, 2)
	signal.Notify(caught, os.Interrupt)
	defer signal.Stop(caught)
	var printed strings.Builder
	notice := interruptNotice{sess: &session.Session{IO: session.IO{Err: &printed}}, sup: "shop"}
	notice.enable(true)
	raiseInterrupt()
	<-caught
	<-caught // the notice raises the signal again
	notice.enable(false)
	wantWords(t, printed.String(), "stays queued", "supnode wait shop")
}
