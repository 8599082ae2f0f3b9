package fsm

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

// A revocation survives a snapshot, and the node rejoining with a new certificate.
func TestRevokedNodesAreKept(t *testing.T) {
	s := New()
	apply := func(c Command) Result {
		return s.Apply(s.index+1, Entry{Clock: s.clock + 1, Wall: int64(s.index+1) * 1e9, Commands: []Command{c}}).Results[0]
	}
	apply(Command{Bootstrap: &Bootstrap{Cluster: "c", Version: 2, Settings: Settings{HeartbeatInterval: 500e6, LeaseTTL: 3e9, FastFailover: "off", EventHistory: 4096}}})
	apply(Command{Establish: &Establish{Term: 1, Leader: "n1"}})
	forget := func(n sup.NodeName, revoke bool) ResultStatus {
		return apply(Command{Request: &Request{Key: fmt.Sprint(s.index), Hash: []byte{1}}, ForgetNode: &ForgetNode{Node: n, Revoke: revoke}}).Status
	}
	for _, n := range []sup.NodeName{"b", "a"} {
		r := apply(Command{Register: &Register{Node: n, ID: "id", Level: 2}})
		apply(Command{Left: &Left{Node: n, Session: r.Session}})
	}
	got := []ResultStatus{forget("b", false), forget("b", false), forget("b", true), forget("a", true), forget("typo", true)}
	want := []ResultStatus{OK, Refused, OK, OK, Refused}
	if !slices.Equal(got, want) {
		t.Errorf("forgetting b twice, and then revoking b, a and an unknown node: got %v, want %v", got, want)
	}
	apply(Command{Register: &Register{Node: "a", ID: "other", Level: 2}})
	var b bytes.Buffer
	if _, err := s.Capture().WriteTo(&b); err != nil {
		t.Fatal(err)
	}
	restored, err := Restore(&b)
	if err != nil {
		t.Fatal(err)
	}
	switch got := restored.Revoked(); {
	case len(got) != 2 || got[0].Node != "a" || got[1].Node != "b":
		t.Errorf("Revoked() = %v after a restore, want a and b", got)
	case got[1].Wall >= got[0].Wall:
		t.Errorf("Revoked() = %v after a restore, want b revoked before a", got)
	case !slices.Equal(got, s.Revoked()):
		t.Errorf("Revoked() = %v after a restore, want %v as before", got, s.Revoked())
	}
}
