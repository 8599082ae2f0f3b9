package fsm

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// A message can create a key before the GetOrStart that has its arguments. The key then takes the first
// arguments with which it starts.

// TakesArguments reports whether a GetOrStart with arguments would give them to the existing child c.
func (s *State) TakesArguments(c *Child) bool {
	rec := s.Supervisor(c.Key.Supervisor)
	return s.has(feature.LastingState) && c.isActor() && rec.isKey(c.Key.Child) && !rec.hasOwnArgs(c)
}

// adoptArguments gives args to a key without arguments, and stops it if it has begun to run without them.
// It leaves a key alone that an activation would not start.
func (tx *txn) adoptArguments(sv *supervisor, c *Child, args [][]byte) (*Child, *sup.Problem) {
	becomesPassive := c.OnDemand && c.Why == WhyHalt
	switch {
	case c.Part != partNone || c.Step != nil:
		return c, busy(fmt.Sprintf("child %s is being updated; try again", c.Key), noBound)
	case !c.isActive() && !c.awaitsStart() && !c.passive() && !becomesPassive:
		return c, nil
	}
	spec := *c.Spec
	spec.Args = slices.Clip(spec.Args)
	for _, arg := range args {
		spec.Args = append(spec.Args, json.RawMessage(arg))
	}
	if wrong := spec.ArgsBeyond(); wrong != nil {
		return c, sup.InvalidSpec(wrong)
	}
	if c.isActive() {
		tx.stopSlot(sv, c, whyRestart)
	}
	c = tx.storeSpec(sv, tx.editSlot(sv, sv.children.Get(c.Key.Child)), &spec)
	c.setOwnArgCount(len(args))
	c.NewArgs, c.NotBefore = true, 0 // the lack of arguments may have caused a backoff
	return c, nil
}

// revertArguments takes from the editable key c the arguments with which its start has failed, so that a
// wrong request does not keep it from running.
func (tx *txn) revertArguments(sv *supervisor, c *Child) {
	spec := *c.Spec
	spec.Args = slices.Clip(spec.Args[:len(spec.Args)-len(sv.ownArgs(c))])
	tx.storeSpec(sv, c, &spec)
	c.setOwnArgCount(0)
	c.NewArgs = false
}
