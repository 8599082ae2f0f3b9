package node

import (
	"fmt"
	"testing"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/internal/actors/stored"
	sup "github.com/supnode/supnode/supervisor"
)

func TestRefusedCommitDoesNotBlameTheMessage(t *testing.T) {
	refused := &actor.MessageError{Type: "add", Err: fmt.Errorf("%s: the quota is used up", stored.RefusedCommit)}
	if p := messageProblem(sup.Key{Supervisor: "s", Child: "c"}, "add", refused, 0); p.Code != sup.CodeCallFailed {
		t.Errorf("messageProblem(%q) has the code %s, want %s", refused, p.Code, sup.CodeCallFailed)
	}
}
