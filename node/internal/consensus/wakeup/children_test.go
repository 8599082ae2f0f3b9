package wakeup

import (
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

func TestChildrenWakesOnlyTheWaitersOfAPath(t *testing.T) {
	var c Children
	alice := sup.Key{Supervisor: "app/keys", Child: "alice"}
	changed, release := c.Watch(alice)
	for k, want := range map[sup.Key]bool{
		alice: true, {Supervisor: "app", Child: "keys"}: true, {Supervisor: "app/keys", Child: "bob"}: false,
	} {
		c.Wake([]sup.Key{k})
		if woken := len(changed) > 0; woken != want {
			t.Errorf("Wake(%s) woke the waiter of %s: %t, want %t", k, alice, woken, want)
		} else if woken {
			<-changed
		}
	}
	release()
	if len(c.waiting) > 0 {
		t.Errorf("after release, %d paths have waiters, want none", len(c.waiting))
	}
}
