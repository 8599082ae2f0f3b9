package eventpath

import (
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

func TestNameOfASetMatchesItsMembers(t *testing.T) {
	for child, want := range map[sup.ChildID]bool{"agent": true, "agent.2": true, "agent@n1": true, "agents@n1": false} {
		if got := Matches(sup.Event{Supervisor: "ops", Child: child}, "ops/agent"); got != want {
			t.Errorf("an event of %s matches ops/agent = %t, want %t", child, got, want)
		}
	}
}
