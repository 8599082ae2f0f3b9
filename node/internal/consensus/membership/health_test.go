package membership

import (
	"testing"
	"time"

	"github.com/supnode/supnode/node/internal/peers"
	sup "github.com/supnode/supnode/supervisor"
)

// A server is up if it responds and its log is at most a second behind. Responding alone is not
// enough.
func TestServerHealthStatus(t *testing.T) {
	t.Parallel()
	at := func(second int) time.Time { return time.Unix(int64(second), 0) }
	s := updateHealth(sup.ServerInfo{Why: notProbed}, probeResult{WhoReply: peers.WhoReply{Log: 100, Program: "1.2"}}, 90, 105, at(1))
	if want := (sup.ServerInfo{Up: true, Since: at(1), Version: "1.2"}); s != want {
		t.Errorf("up: %+v", s)
	}
	if s = updateHealth(s, probeResult{WhoReply: peers.WhoReply{Log: 105, Program: "1.2"}}, 105, 120, at(2)); !s.Up || s.Since != at(1) {
		t.Errorf("still up: %+v", s)
	}
	s = updateHealth(s, probeResult{WhoReply: peers.WhoReply{Log: 105, Program: "1.2"}}, 120, 130, at(3))
	if want := (sup.ServerInfo{Since: at(3), Version: "1.2", Behind: 25, Why: "its log is 25 entries behind"}); s != want {
		t.Errorf("it gets no log: %+v", s)
	}
	s = updateHealth(s, probeResult{failure: "connection refused"}, 130, 140, at(4))
	if want := (sup.ServerInfo{Since: at(3), Version: "1.2", Behind: 25, Why: "connection refused"}); s != want {
		t.Errorf("it is gone: %+v", s)
	}
}
