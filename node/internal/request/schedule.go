package request

import (
	"fmt"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// CheckSchedules refuses a prepared command that schedules a Go behavior if the cluster version does not
// allow that. The code is invalid_spec, as in earlier releases. After older_nodes, Ensure would resume a
// stopped supervisor with its previous manifest, in which the behavior may run continuously.
func CheckSchedules(cmd fsm.Command, version int) error {
	if feature.ScheduledBehaviors.In(version) {
		return nil
	}
	var children []sup.ChildSpec
	switch {
	case cmd.StartSupervisor != nil:
		children = declaredChildren(&cmd.StartSupervisor.Spec)
	case cmd.ApplyManifest != nil:
		children = declaredChildren(&cmd.ApplyManifest.Spec)
	case cmd.StartChild != nil && cmd.StartChild.Spec != nil:
		children = []sup.ChildSpec{*cmd.StartChild.Spec}
	}
	for i, c := range children {
		if c.Schedule == nil || c.Behavior == sup.ExecBehavior {
			continue
		}
		location := "schedule"
		if cmd.StartChild == nil {
			location = fmt.Sprintf("children[%d].schedule", i)
		}
		return sup.InvalidSpec([]sup.FieldError{{Location: location, Message: "only commands can be scheduled at this cluster version; " +
			"install this version of supnode on every node, then run `supnode cluster upgrade`"}})
	}
	return nil
}

// declaredChildren returns the children of a prepared manifest with one entry for each replica set.
func declaredChildren(spec *sup.Spec) []sup.ChildSpec {
	collapsed, _ := spec.Collapsed() // on failure, it returns the replicas
	return collapsed.Children
}
