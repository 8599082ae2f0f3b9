package supervisor

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
)

// FieldChange is the old and new value of one field of a child.
type FieldChange struct {
	Field string          `json:"field" doc:"Path of the field in the flat form, such as env.LOG." cbor:"1,keyasint"`
	From  json.RawMessage `json:"from,omitempty" doc:"Old value; omitted if the field was not set." cbor:"2,keyasint,omitempty"`
	To    json.RawMessage `json:"to,omitempty" doc:"New value; omitted if the field is removed." cbor:"3,keyasint,omitempty"`
}

// Diff is like Changes, but compares commands by meaning rather than spelling, and also reports
// changes to update, after, publish, labels and empty sets. Clusters use it from state version 3 on.
func (s Spec) Diff(next Spec) []Change {
	changes := s.changes(next, ChildSpec.RestartFields)
	current := make(map[ChildID]*ChildSpec, len(s.Children))
	for i := range s.Children {
		current[s.Children[i].ID] = &s.Children[i]
	}
	for i, ch := range changes {
		if c := current[ch.Child]; ch.Action == ChangeRestart && c != nil && c.Schedule != nil {
			changes[i].Action = ChangeSet // it applies to future runs
		}
	}
	reported := map[[2]string]bool{} // once per set
	set := func(id ChildID, field string, from, to any) {
		if key := [2]string{string(id), field}; !reported[key] {
			reported[key] = true
			changes = append(changes, Change{Action: ChangeSet, Child: id, Fields: []string{field}, From: inJSON(from), To: inJSON(to)})
		}
	}
	for i := range next.Children {
		to := &next.Children[i]
		from := current[to.ID]
		if from != nil && !slices.Equal(from.After, to.After) {
			set(to.ManifestID(), "after", from.After, to.After)
		}
		if from != nil && !reflect.DeepEqual(from.Publish, to.Publish) {
			set(to.ManifestID(), "publish", from.Publish, to.Publish)
		}
		if from != nil && !maps.Equal(from.Labels, to.Labels) {
			set(to.ManifestID(), "labels", from.Labels, to.Labels)
		}
		if from != nil && !reflect.DeepEqual(from.Update, to.Update) {
			set(to.ManifestID(), "update", from.Update, to.Update)
		}
	}
	if len(changes) == 0 && !slices.EqualFunc(s.EmptySets, next.EmptySets, EmptySet.equal) {
		changes = append(changes, Change{Action: ChangeSet, Fields: []string{"children"}})
	}
	return changes
}

func (e EmptySet) equal(other EmptySet) bool {
	return slices.Equal(e.Subtree, other.Subtree) &&
		len(Spec{Children: []ChildSpec{e.Spec}}.Diff(Spec{Children: []ChildSpec{other.Spec}})) == 0
}

// RestartFields is like Differing, but ignores differences that do not change what runs, such as
// a default that is written out.
func (c ChildSpec) RestartFields(other ChildSpec) []string {
	return slices.DeleteFunc(differing(c, other), func(field string) bool {
		a, b := c.Supervisor, other.Supervisor
		return field == "args" && sameCommand(c, other) ||
			field == "supervisor" && a != nil && b != nil && a.Strategy == b.Strategy && len(a.Diff(*b)) == 0
	})
}

// FieldChanges lists the values that differ between c and next, by their paths in the flat form.
func (c ChildSpec) FieldChanges(next ChildSpec) []FieldChange {
	return appendFieldChanges(nil, "", c.flatObject(), next.flatObject())
}

func (c ChildSpec) flatObject() map[string]any {
	c.ID, c.Names, c.After, c.Update, c.Supervisor = "", nil, nil, nil, nil // reported separately
	c.Publish, c.Labels = nil, nil
	value, _ := decodeArg(inJSON(c))
	fields, _ := value.(map[string]any)
	if command := c.command().object(); command != nil {
		args, _ := command["args"].([]any)
		for _, extra := range c.Args[1:] {
			args = append(args, extra)
		}
		maps.Copy(fields, command)
		if fields["args"] = args; len(args) == 0 {
			delete(fields, "args")
		}
	}
	return fields
}

func appendFieldChanges(changes []FieldChange, prefix string, from, to map[string]any) []FieldChange {
	encode := func(v any) json.RawMessage {
		if v == nil {
			return nil
		}
		return inJSON(v)
	}
	names := append(sortedKeys(from), sortedKeys(to)...)
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		a, _ := from[name].(map[string]any)
		b, _ := to[name].(map[string]any)
		if a != nil && b != nil {
			changes = appendFieldChanges(changes, prefix+name+".", a, b)
		} else if x, y := encode(from[name]), encode(to[name]); !slices.Equal(x, y) {
			changes = append(changes, FieldChange{Field: prefix + name, From: x, To: y})
		}
	}
	return changes
}
