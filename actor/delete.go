package actor

import (
	"fmt"
	"slices"

	"github.com/supnode/supnode/internal/actors/alarm"
)

// Delete removes this child of a simple_one_for_one supervisor, with its checkpoint, alarms and names.
// It returns nil once the cluster has committed that. No other handler runs afterwards and checkpoints
// fail with ErrStale, so no acknowledged write is lost. Queued calls fail with ErrGone, or create the
// key again if their ref was made with OrStart.
//
// In the handler of a durable message, Delete also removes that message. The messages that the child has
// sent are still delivered; before format 6, Delete fails until they have been. If the outcome is unknown,
// the actor crashes, and restarts unless it was deleted.
func (c *Context) Delete() error {
	if c.cell.isEntity {
		return errEntity
	}
	s := c.cell.store()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sealed {
		return ErrStale
	}
	w := AlarmWrite{Delete: true, Handled: s.receiving.queued}
	rest, err := c.cell.handOver(&w, s.pending)
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(rest, (*alarm.Alarm).IsMessage); i >= 0 {
		return fmt.Errorf("cannot delete %s: its durable message to %s is not delivered yet", c.cell.slot.key, rest[i].To)
	}
	err = s.write(w, nil)
	if !isRejected(err) {
		s.sealed, s.inDoubt = true, true
		c.Stop(err)
	}
	return err
}
