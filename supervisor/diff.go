package supervisor

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// FieldChange is the old and new value of one field of a child.
type FieldChange struct {
	Field string          `json:"field" doc:"Path of the field in the flat form, such as env.LOG." cbor:"1,keyasint"`
	From  json.RawMessage `json:"from,omitempty" doc:"Old value; omitted if the field was not set." cbor:"2,keyasint,omitempty"`
	To    json.RawMessage `json:"to,omitempty" doc:"New value; omitted if the field is removed." cbor:"3,keyasint,omitempty"`
}

// Diff is like Changes, but compares commands by meaning rather than spelling, and also reports
// changes to empty sets and to the fields that need no restart. Clusters use it from cluster version 3 on.
func (s Spec) Diff(next Spec) []Change {
	positions := s.positions(next)
	changes := s.changes(next, positions, restartFields)
	scheduled := map[ChildID]bool{}
	for i := range s.Children {
		if c := &s.Children[i]; c.Schedule != nil {
			scheduled[c.ID] = true
		}
	}
	for i := range changes {
		if ch := &changes[i]; ch.Action == ChangeRestart && scheduled[ch.Child] {
			ch.Action = ChangeSet // it applies to future runs
		}
	}
	reported := map[[2]string]bool{} // once per set
	for i, j := range positions {
		if j < 0 {
			continue
		}
		from, to := &s.Children[j], &next.Children[i]
		if s.Name != "" || from.Explicit != 0 { // otherwise an upgrade could restart a sub-supervisor
			changes = append(changes, explicitChanges(from, to)...)
		}
		if s.Name != "" || from.ExplicitRouted != 0 { // likewise
			changes = append(changes, routedTimeoutChanges(from, to)...)
		}
		if s.Name != "" { // likewise
			for _, change := range impliedChanges(from, to) {
				if key := [2]string{string(change.Child), change.Fields[0]}; !reported[key] {
					reported[key] = true
					changes = append(changes, change)
				}
			}
		}
		for _, f := range adoptedFields {
			a, b := reflect.ValueOf(from).Elem().Field(f.index), reflect.ValueOf(to).Elem().Field(f.index)
			if key := [2]string{string(to.ManifestID()), f.name}; !sameValue(a, b) && !reported[key] {
				reported[key] = true
				changes = append(changes, Change{
					Action: ChangeSet, Child: to.ManifestID(), Fields: []string{f.name},
					From: inJSON(a.Interface()), To: inJSON(b.Interface()),
				})
			}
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

// Matches reports whether the manifest s, as a cluster has recorded it, is the one that was submitted.
// Both must be prepared. An image tag matches the digest to which the cluster has pinned it.
func (s Spec) Matches(submitted Spec) bool {
	pins := map[Image]Image{}
	for _, source := range s.Images() {
		tag, _, _ := strings.Cut(string(source.Image), "@")
		pins[Image(tag)] = source.Image
	}
	return s.Strategy == submitted.Strategy && len(s.Diff(submitted.WithImages(pins))) == 0
}

// RestartFields is like Differing, but ignores differences that do not change what runs, such as
// a default that is written out.
func (c ChildSpec) RestartFields(other ChildSpec) []string { return restartFields(&c, &other) }

func restartFields(c, other *ChildSpec) []string {
	fields := differing(c, other)
	if len(fields) > 0 && c.implied() != other.implied() { // one spec may write out what the other implies
		resolved := differing(new(c.Resolved()), new(other.Resolved()))
		fields = slices.DeleteFunc(fields, func(field string) bool { return !slices.Contains(resolved, field) })
	}
	return slices.DeleteFunc(fields, func(field string) bool {
		a, b := c.Supervisor, other.Supervisor
		return field == "args" && sameCommand(*c, *other) ||
			field == "supervisor" && a != nil && b != nil && a.Strategy == b.Strategy && len(a.Diff(*b)) == 0
	})
}

// FieldChanges lists the values that differ between c and next, by their paths in the flat form.
func (c ChildSpec) FieldChanges(next ChildSpec) []FieldChange {
	return appendFieldChanges(nil, "", c.Resolved().flatObject(), next.Resolved().flatObject())
}

func (c ChildSpec) flatObject() map[string]any {
	c.Supervisor = nil // reported separately, like the fields that need no restart
	value, _ := decodeArg(inJSON(c))
	fields, _ := value.(map[string]any)
	for _, f := range childFields {
		if f.change != "" {
			delete(fields, f.name)
		}
	}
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
