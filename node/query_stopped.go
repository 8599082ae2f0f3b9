package node

import (
	"strings"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// maxStoppedValues bounds the bytes of old and new values in the preview of a stopped app, as fsm does for a running one.
const maxStoppedValues = 1 << 20

// addValuesOfStopped says how a manifest differs from the specs that its stopped supervisor has retained. The changes
// alone only create the supervisor and start every child.
func addValuesOfStopped(state *fsm.State, next *sup.Spec, changes []sup.Change) {
	if len(changes) == 0 || changes[0].Action != sup.ChangeCreate {
		return
	}
	old, p := state.Manifest(next.Name, 0)
	if p != nil {
		return
	}
	changes[0].Values = settingChanges(old, *next)
	before, after := childrenByID(&old), childrenByID(next)
	size := 0
	for i := 1; i < len(changes) && size <= maxStoppedValues; i++ {
		id := changes[i].Child
		if after[id] == nil { // a member of a per-node set
			set, _, _ := strings.Cut(string(id), "@")
			id = sup.ChildID(set)
		}
		changes[i].Values = childChanges(before[id], after[id])
		for _, v := range changes[i].Values {
			size += len(v.From) + len(v.To)
		}
	}
}

// settingChanges returns the differences between the supervisors of two manifests, without those of their children.
func settingChanges(old, next sup.Spec) (values []sup.FieldChange) {
	if old.ChildTemplate != nil && next.ChildTemplate != nil {
		values = prefixed("child_template.", childChanges(old.ChildTemplate, next.ChildTemplate))
	}
	if old.Strategy != next.Strategy { // Diff requires equal strategies
		quoted := func(s sup.Strategy) []byte { return []byte(`"` + s + `"`) }
		return []sup.FieldChange{{Field: "strategy", From: quoted(old.Strategy), To: quoted(next.Strategy)}}
	}
	old.Children, next.Children, old.ChildTemplate = nil, nil, next.ChildTemplate
	for _, ch := range old.Diff(next) {
		if ch.Child == "" && (ch.From != nil || ch.To != nil) {
			values = append(values, sup.FieldChange{Field: strings.Join(ch.Fields, ", "), From: ch.From, To: ch.To})
		}
	}
	return values
}

// childChanges returns the differences between two specs of a child, at any depth, or nil if one is nil.
func childChanges(old, next *sup.ChildSpec) []sup.FieldChange {
	if old == nil || next == nil {
		return nil
	}
	values := old.FieldChanges(*next)
	if old.Supervisor == nil || next.Supervisor == nil {
		return values
	}
	values = append(values, settingChanges(*old.Supervisor, *next.Supervisor)...)
	before := childrenByID(old.Supervisor)
	for _, c := range next.Supervisor.Children {
		values = append(values, prefixed(string(c.ID)+"/", childChanges(before[c.ID], &c))...)
	}
	return values
}

func prefixed(prefix string, values []sup.FieldChange) []sup.FieldChange {
	for i := range values {
		values[i].Field = prefix + values[i].Field
	}
	return values
}

func childrenByID(m *sup.Spec) map[sup.ChildID]*sup.ChildSpec {
	children := make(map[sup.ChildID]*sup.ChildSpec, len(m.Children))
	for i := range m.Children {
		children[m.Children[i].ID] = &m.Children[i]
	}
	return children
}
