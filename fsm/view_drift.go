package fsm

import (
	"fmt"
	"slices"
	"strings"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// maxDrift bounds the items that Apart lists.
const maxDrift = 20

// Apart describes the drift that an apply with these changes would not correct: unchanged children that
// are not running, and children manually added to or removed from nested supervisors. The list begins with
// a line for each running one-off command, which says whether the apply stops it.
func (s *State) Apart(n sup.Name, changes []sup.Change) []string {
	sv := s.supervisors.Get(n)
	if sv == nil || sv.record.Status == sup.StatusStopped {
		return nil
	}
	concerned := map[sup.ChildID]bool{}
	replaced := keySet{}
	for _, c := range changes {
		concerned[c.Child] = true
		if c.Action != sup.ChangeSet {
			replaced[changedKey(n, c)] = true
		}
	}
	findings := s.describeOneOffs(sv, replaced)
	for _, ch := range changes {
		if c := s.Child(changedKey(n, ch)); c != nil && ch.Action != sup.ChangeStop && s.staysStopped(c) {
			findings = append(findings, describeStopped(c))
		}
	}
	findings = s.drift(sv, concerned, slices.Compact(findings))
	if more := len(findings) - maxDrift; more > 0 {
		findings = append(findings[:maxDrift], fmt.Sprintf("and %d more", more))
	}
	return findings
}

func describeStopped(c *Child) string {
	return fmt.Sprintf("child %s was stopped manually and stays stopped; to start it, run `supnode restart %[1]s`", c.Key)
}

// describeOneOffs says whether each one-off command in a tree outlasts an apply that replaces the given children.
func (s *State) describeOneOffs(sv *supervisor, replaced keySet) (findings []string) {
	for c := range sv.children.All() {
		if c.IsSupervisor() && c.Phase != Unplaced {
			findings = append(findings, s.describeOneOffs(s.subtree(c), replaced)...)
		}
		if !c.Spec.OneOff || !c.isActive() {
			continue
		}
		fate := "keeps running with the settings that it started with"
		if above := s.findUpwards(c, func(c *Child) bool { return replaced[c.Key] }); above != nil {
			fate = fmt.Sprintf("will be stopped, because the manifest replaces or removes %s", above.Key)
		}
		findings = append(findings, fmt.Sprintf("the one-off command %s %s", c.Key, fate))
	}
	return findings
}

// drift appends the findings of Apart for a supervisor and its subtrees. It skips the concerned
// children, which the apply changes anyway.
func (s *State) drift(sv *supervisor, concerned map[sup.ChildID]bool, findings []string) []string {
	for c := range sv.children.All() {
		isChanged := concerned[c.Key.Child] || c.Parked != notParked
		if isChanged || c.Spec.OneOff || c.Schedule != nil || c.Wants && s.awaitsOwnNode(c.Spec) {
			continue
		}
		i := c.info(s.clock, s.wall, s.Selector(c))
		if i.Status == sup.StatusRestarting && c.LastExit == nil { // it has returned with its supervisor
			continue
		}
		switch i.Status {
		case sup.StatusRunning, sup.StatusStarting, sup.StatusPassive, sup.StatusExited: // a clean exit is not drift (S2)
		case sup.StatusPending:
			findings = append(findings, fmt.Sprintf("child %s is waiting for a node: %s", c.Key, i.PendingReason))
		case sup.StatusDisconnected:
			findings = append(findings, fmt.Sprintf("child %s is disconnected: node %s is down", c.Key, c.Node))
		case sup.StatusBackoff:
			findings = append(findings, fmt.Sprintf("child %s is failing; the next restart is at %s",
				c.Key, i.RetryAt.UTC().Format(time.RFC3339)))
		case sup.StatusStopped:
			findings = append(findings, describeStopped(c))
		default:
			findings = append(findings, fmt.Sprintf("child %s is not running: it is %s", c.Key, i.Status))
		}
		if !c.IsSupervisor() || i.Status != sup.StatusRunning {
			continue
		}
		sub := s.subtree(c)
		if what := sub.otherChildren(c.Spec.Supervisor); what != "" {
			findings = append(findings,
				fmt.Sprintf(
					"supervisor %s is running %s, unlike its manifest; apply skips unchanged subtrees, so restart child %s of %s to reset it",
					sub.record.Name, what, c.Key.Child, c.Key.Supervisor))
		}
		findings = s.drift(sub, nil, findings)
	}
	return findings
}

// otherChildren lists the children that are missing or extra relative to a manifest. A missing
// temporary child has simply finished (S3).
func (sv *supervisor) otherChildren(spec *sup.Spec) string {
	if sv.record.hasTemplate() {
		return ""
	}
	named := make(map[sup.ChildID]bool, len(spec.Children))
	var gone, added []string
	for _, c := range spec.Children {
		named[c.ID] = true
		if sv.children.Get(c.ID) == nil && c.Restart != sup.Temporary {
			gone = append(gone, string(c.ID))
		}
	}
	for c := range sv.children.All() {
		if !named[c.Key.Child] && !c.Spec.OneOff {
			added = append(added, string(c.Key.Child))
		}
	}
	var findings []string
	for _, l := range []struct {
		how string
		ids []string
	}{{"without ", gone}, {"with ", added}} {
		if more := len(l.ids) - maxDrift; more > 0 {
			l.ids = append(l.ids[:maxDrift], fmt.Sprintf("%d more", more))
		}
		if len(l.ids) > 0 {
			findings = append(findings, l.how+strings.Join(l.ids, ", "))
		}
	}
	return strings.Join(findings, " and ")
}
