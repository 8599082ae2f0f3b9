package request

import (
	"fmt"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// WaitReason describes what the pending command cmd is waiting for, or returns "" if unknown.
func WaitReason(s *fsm.State, cmd fsm.Command) string {
	k := cmd.Concerns()
	if k.Child != "" {
		if c, ok := s.ChildInfo(k); ok && unsettled(&c) {
			return describeBlocker(s, &c)
		}
	}
	if c := firstUnsettled(s, k.Supervisor); c != nil {
		return fmt.Sprintf("supervisor %s is waiting for child %s: %s", k.Supervisor, c.ID, describeBlocker(s, c))
	}
	return ""
}

// unsettled reports whether c is starting or stopping.
func unsettled(c *sup.ChildInfo) bool {
	return c.Schedule == nil && c.Status != sup.StatusRunning && c.Status != sup.StatusExited &&
		c.Status != sup.StatusPassive && c.Status != sup.StatusStopped
}

// firstUnsettled returns the child that blocks a supervisor, or nil. It prefers pending children,
// then stopping ones.
func firstUnsettled(s *fsm.State, name sup.Name) *sup.ChildInfo {
	for _, blocks := range []func(*sup.ChildInfo) bool{
		func(c *sup.ChildInfo) bool { return c.Status == sup.StatusPending },
		func(c *sup.ChildInfo) bool { return c.Status == sup.StatusStopping },
		unsettled,
	} {
		if first, _ := s.Children(name, "", 1, blocks); len(first) > 0 {
			return &first[0]
		}
	}
	return nil
}

// describeBlocker describes the state of c, or of the descendant that c waits for.
func describeBlocker(s *fsm.State, c *sup.ChildInfo) string {
	if below := c.Supervisor.Sub(c.ID); c.Type == sup.TypeSupervisor {
		if first := firstUnsettled(s, below); first != nil {
			return describeBlocker(s, first)
		}
	}
	text := fmt.Sprintf("child %s/%s is %s", c.Supervisor, c.ID, c.Status)
	if c.Node != "" {
		text += fmt.Sprintf(" on node %s", c.Node)
	}
	if c.PendingReason != "" {
		text += " (" + c.PendingReason + ")"
	}
	return text
}
