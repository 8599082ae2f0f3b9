package node

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/supnode/supnode/actor"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/expect"
)

func TestLocalNodeListsAlarmsAndCannotBeRemoved(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ring := actor.DefineCast[int]("local.ring")
		clock := actor.New("clock", func(c *actor.Context, _ struct{}) (int, error) {
			return 0, c.SetAlarm("morning", c.Now().Add(time.Hour), ring.With(1))
		})
		actor.OnCast(clock, ring, func(*actor.Context, int, int) error { return nil })
		n, err := startLocal(t.Context(), localConfig(t.TempDir(), []actor.Behavior{clock}))
		expect.NoError(t, err)
		defer n.Close()
		_, err = sup.Ensure(t.Context(), n, sup.Options{Name: "app", Children: []sup.ChildSpec{{ID: "a", Behavior: "clock"}}})
		expect.NoError(t, err)
		for failing, want := range map[bool]int{false: 1, true: 0} {
			if alarms, err := n.Alarms(t.Context(), sup.Key{Supervisor: "app"}, failing); err != nil || len(alarms) != want {
				t.Errorf("Alarms(failing: %t) = %v, %v, want %d", failing, alarms, err, want)
			}
		}
		if err := n.RemoveNode(t.Context(), n.Status().Node); !errors.As(err, new(*sup.NodeInUseError)) {
			t.Errorf("RemoveNode of a server = %v, want a NodeInUseError", err)
		}
	})
}
