//go:build linux

package guardian

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/node/internal/agent"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/machine"
)

// startAnswering starts a command that listens once the file gate exists, and then answers its probe with a status.
func (r *rig) startAnswering(gate string, port, status int, limit func(*agent.Spawn)) agent.Spawn {
	return r.perl(Program{Ready: until(sup.Ready{HTTP: fmt.Sprint("http://127.0.0.1:", port)})}, fmt.Sprintf(`
		select undef, undef, undef, 0.01 until -e %q; $SIG{PIPE} = "IGNORE";
		socket L, AF_INET, SOCK_STREAM, 0; setsockopt L, SOL_SOCKET, SO_REUSEADDR, 1;
		bind L, pack_sockaddr_in(%d, INADDR_LOOPBACK) or die $!; listen L, 16;
		while (accept C, L) { sysread C, $request, 4096; print C "HTTP/1.0 %d No\r\n\r\n"; close C }`, gate, port, status), limit)
}

func TestTimeForReadinessBeginsWhenThePortListens(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	const limit = 200 * time.Millisecond
	r, port := newRig(t), machine.Base(1)+1
	gate := filepath.Join(r.dir, "gate")
	migrating := r.startAnswering(gate, port, 404, func(s *agent.Spawn) {
		s.InitTimeout, s.ListenTimeout, s.ReadyFrom = int64(limit), int64(time.Hour), []int{port}
	})
	r.waitEnd(r.startAnswering(gate, port, 404, func(s *agent.Spawn) { s.InitTimeout = int64(3 * limit) }))
	if e, ended := r.endOf(migrating); ended {
		t.Fatalf("a command that has yet to listen was killed: %+v", e)
	}
	if err := os.WriteFile(gate, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if e := r.waitEnd(migrating); !strings.Contains(e.Detail, "not ready within 200ms") {
		t.Errorf("a command that listens but is not ready ended with %q", e.Detail)
	}
}

func TestOnlyStatus500EndsALongStart(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	r, base := newRig(t), machine.Base(2)
	answering := func(port, status int, limit time.Duration) agent.Spawn {
		return r.startAnswering(r.dir, port, status, func(s *agent.Spawn) {
			s.InitTimeout, s.ErrorTimeout = int64(time.Hour), int64(limit)
		})
	}
	recovering := answering(base+1, 503, time.Millisecond)
	if e := r.waitEnd(answering(base+2, 500, 300*time.Millisecond)); !strings.Contains(e.Detail, "status 500") {
		t.Errorf("a command that answers 500 ended with %q", e.Detail)
	}
	if e, ended := r.endOf(recovering); ended {
		t.Errorf("a command that answers 503 was killed: %+v", e)
	}
}
