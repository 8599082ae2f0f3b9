package supervisor

import (
	"bytes"
	"cmp"
	"encoding/json"
	"reflect"
	"slices"
)

// ChangeAction is the kind of a Change.
type ChangeAction string

// The change actions, in execution order.
const (
	ChangeCreate  ChangeAction = "create"  // the supervisor does not exist or has stopped
	ChangeStop    ChangeAction = "stop"    // a child is no longer in the manifest
	ChangeSet     ChangeAction = "set"     // a supervisor setting or a child's names changed; no restart
	ChangeReorder ChangeAction = "reorder" // the start order changed; no restart (S6)
	ChangeStart   ChangeAction = "start"   // a child is new
	ChangeRestart ChangeAction = "restart" // a child's spec changed
)

// Change is one difference between a running supervisor and the manifest applied to it.
type Change struct {
	Action ChangeAction `json:"action" enum:"create,stop,set,reorder,start,restart" cbor:"1,keyasint"`
	Child  ChildID      `json:"child,omitempty" doc:"Affected child, for stop, start and restart, and for a set that changes a child's names." cbor:"2,keyasint,omitempty"`
	Fields []string     `json:"fields,omitempty" doc:"Changed fields, for restart and set." cbor:"3,keyasint,omitempty"`
	// From and To are used only by ChangeSet.
	From   json.RawMessage `json:"from,omitempty" doc:"Previous value, for set." cbor:"4,keyasint,omitempty"`
	To     json.RawMessage `json:"to,omitempty" doc:"New value, for set." cbor:"5,keyasint,omitempty"`
	Values []FieldChange   `json:"values,omitempty" doc:"For restart in a dry run or in the history: the old and new values. Omitted once the response holds 1 MiB of them." cbor:"100,keyasint,omitempty" since:"3,optional"`
}

// Creation returns the changes that create the supervisor from scratch.
func (s Spec) Creation() []Change {
	changes := []Change{{Action: ChangeCreate}}
	for _, c := range s.Children {
		changes = append(changes, Change{Action: ChangeStart, Child: c.ID})
	}
	return changes
}

// Changes returns the steps that turn s into next. Both must have their defaults filled in and the
// same strategy. For simple_one_for_one, s.Children holds the children started from the template.
// Stops come first, in reverse start order; starts follow in the new order.
func (s Spec) Changes(next Spec) []Change { return s.changes(next, s.positions(next), differing) }

// positions returns the index in s.Children of each child of next, or -1 if the child is new.
func (s Spec) positions(next Spec) []int {
	var byID map[ChildID]int // most manifests keep their order, and need none
	positions := make([]int, len(next.Children))
	for i := range next.Children {
		id := next.Children[i].ID
		if i < len(s.Children) && s.Children[i].ID == id {
			positions[i] = i
			continue
		}
		if byID == nil {
			byID = make(map[ChildID]int, len(s.Children))
			for j := range s.Children {
				byID[s.Children[j].ID] = j + 1
			}
		}
		positions[i] = byID[id] - 1
	}
	return positions
}

func (s Spec) changes(next Spec, positions []int, differing func(a, b *ChildSpec) []string) []Change {
	if s.Strategy == SimpleOneForOne {
		changes := s.settings(next)
		if fields := differing(s.template(), next.template()); len(fields) > 0 {
			for i := range s.Children {
				changes = append(changes, Change{Action: ChangeRestart, Child: s.Children[i].ID, Fields: fields})
			}
		}
		return changes
	}
	successors := make([]*ChildSpec, len(s.Children))
	for i, j := range positions {
		if j >= 0 {
			successors[j] = &next.Children[i]
		}
	}
	var stops, names []Change
	kept, reorders := 0, false // reorders is also set if a new child precedes a retained one
	for j, to := range successors {
		c := &s.Children[j]
		if to == nil {
			stops = append(stops, Change{Action: ChangeStop, Child: c.ID})
			continue
		}
		if !sameNames(c.Names, to.Names) {
			names = append(names, Change{
				Action: ChangeSet, Child: c.ID, Fields: []string{"names"}, From: listed(c.Names), To: listed(to.Names),
			})
		}
		reorders = reorders || positions[kept] != j
		kept++
	}
	slices.Reverse(stops)
	changes := append(append(stops, s.settings(next)...), names...)
	if reorders {
		changes = append(changes, Change{Action: ChangeReorder})
	}
	for i, j := range positions {
		if to := &next.Children[i]; j < 0 {
			changes = append(changes, Change{Action: ChangeStart, Child: to.ID})
		} else if fields := differing(&s.Children[j], to); len(fields) > 0 {
			changes = append(changes, Change{Action: ChangeRestart, Child: to.ID, Fields: fields})
		}
	}
	return changes
}

// settings returns the changes to supervisor-level settings.
func (s Spec) settings(next Spec) (changes []Change) {
	s.StopOrder, next.StopOrder = s.Shown().StopOrder, next.Shown().StopOrder
	x, y := reflect.ValueOf(s), reflect.ValueOf(next)
	for _, f := range supervisorFields {
		if f.change != "" || sameValue(x.Field(f.index), y.Field(f.index)) {
			continue
		}
		if a, b := inJSON(x.Field(f.index).Interface()), inJSON(y.Field(f.index).Interface()); !bytes.Equal(a, b) {
			changes = append(changes, Change{Action: ChangeSet, Fields: []string{f.name}, From: a, To: b})
		}
	}
	if fields := differing(s.template(), next.template()); len(fields) > 0 {
		for i := range fields {
			fields[i] = "child_template." + fields[i]
		}
		changes = append(changes, Change{Action: ChangeSet, Fields: fields})
	}
	return changes
}

func (s Spec) template() *ChildSpec { return cmp.Or(s.ChildTemplate, &ChildSpec{}) }

func inJSON(v any) json.RawMessage {
	b, err := json.Marshal(v)
	if err != nil {
		panic("supervisor: cannot encode a setting as JSON: " + err.Error()) // it came from JSON, or was validated
	}
	return b
}

// listed encodes names as a JSON array, never as null.
func listed(names []string) json.RawMessage {
	if len(names) == 0 {
		return json.RawMessage("[]")
	}
	return inJSON(names)
}

// Differing returns the names of the fields that differ between two specs and require a restart.
func (c ChildSpec) Differing(other ChildSpec) []string { return differing(&c, &other) }

// differing returns the changed fields that require a restart.
func differing(a, b *ChildSpec) (fields []string) {
	x, y := reflect.ValueOf(a).Elem(), reflect.ValueOf(b).Elem()
	for _, f := range childFields {
		switch {
		case f.change != "":
		case f.name == "args" && sameArgs(a.Args, b.Args):
		case f.name == "args" || !sameValue(x.Field(f.index), y.Field(f.index)):
			fields = append(fields, f.name)
		case f.name == "port" && a.AssignsPort() != b.AssignsPort(): // only a start can set PORT
			fields = append(fields, f.name)
		}
	}
	return fields
}

// sameArgs reports whether args mean the same: white space and the order of keys make no difference.
func sameArgs(a, b []json.RawMessage) bool {
	return slices.EqualFunc(a, b, func(x, y json.RawMessage) bool {
		if bytes.Equal(x, y) {
			return true
		}
		v, okX := decodeArg(x)
		w, okY := decodeArg(y)
		return okX && okY && reflect.DeepEqual(v, w)
	})
}

func decodeArg(raw json.RawMessage) (v any, ok bool) {
	d := json.NewDecoder(bytes.NewReader(raw))
	d.UseNumber()
	err := d.Decode(&v)
	return v, err == nil
}
