package backup

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/service"
)

// fullServer leads, but cannot commit.
type fullServer struct {
	service.Server
	state     *fsm.State
	proposals int
	disagrees bool // on the time
}

func (s *fullServer) AgreedTime() (time.Time, bool) { return time.Now(), !s.disagrees }

func (s *fullServer) View(read func(*fsm.State))  { read(s.state) }
func (*fullServer) CatchUp(context.Context) error { return nil }

func (s *fullServer) Propose(context.Context, service.Proposal) (bool, error) {
	s.proposals++
	return false, errors.New("the disk is full")
}

// leader returns a leader whose backups are set up.
func (w world) leader() (leader, *fullServer) {
	w.do(fsm.Command{PutSecret: &fsm.PutSecret{Name: secretName, Value: []byte(`{"id": "r", "cluster": "c"}`)}})
	server := &fullServer{state: w.State}
	return leader{&Service{
		config: Config{Dir: w.TempDir(), Decrypt: func(s *fsm.Secret) ([]byte, error) { return []byte(s.Current.Value), nil }},
		log:    hclog.NewNullLogger(), jobs: map[string]*job{}, leading: w.Context(),
	}, server}, server
}

func TestScheduleBacksOffWhileResultsCannotBeRecorded(t *testing.T) {
	t.Setenv("PATH", "") // each attempt fails without starting a process
	synctest.Test(t, func(t *testing.T) {
		l, server := newWorld(t, "db pgdata").leader()
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
		defer cancel()
		l.schedule(ctx)
		if server.proposals != 4 {
			t.Errorf("got %d attempts, want those after 0, 1, 3 and 7 minutes", server.proposals)
		}
	})
}

func TestManualRunIsRefusedDuringTheHoldAfterRestore(t *testing.T) {
	w := newWorld(t, "db pgdata")
	l, _ := w.leader()
	w.do(fsm.Command{Bump: &fsm.Bump{Gen: 2}})
	if _, err := l.runNow(t.Context(), ""); err == nil || !strings.Contains(err.Error(), "released its hold") {
		t.Errorf("got %v", err)
	}
}
