package stored

import (
	"bytes"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// maxProbes bounds the groups that unreadKeys tests, each of which costs a decoding. Only a type that
// rewrites the keys of a map has more.
const maxProbes = 128

// unreadKeys returns the names of the keys, at any depth, that were ignored when encoded was decoded
// into state, except the dropped ones. KEY[] names the elements beyond the length of an array.
//
// Reflection cannot tell what an UnmarshalJSON method reads. The candidates are therefore the values that
// disappear when state is encoded again. One that was migrated, or omitted as empty, is told apart by
// changing it, which changes the result of decoding.
func unreadKeys(encoded []byte, state any, dropped []string) (unread []string) {
	again, _ := json.Marshal(state) // after an error every key is a candidate
	if bytes.Equal(again, encoded) {
		return nil
	}
	p := prober{state: state, tree: parse(encoded), dropped: dropped, found: map[group][]candidate{}}
	if p.findMissing("", p.tree, parse(again)); len(p.found) == 0 {
		return nil
	}
	p.original = p.decode()
	// A type that needs a prepared receiver, or decodes differently each time, cannot be probed.
	probing := p.original != nil && reflect.DeepEqual(p.original, p.decode())
	for probes := 0; len(p.found) > 0; { // one level of nesting at a time
		level := p.found
		p.found = map[group][]candidate{}
		for _, g := range slices.SortedFunc(maps.Keys(level), func(a, b group) int { return strings.Compare(a.name, b.name) }) {
			if probes++; !probing && !g.zero || probing && probes <= maxProbes && !p.reads(level[g]) {
				unread = append(unread, g.name)
				continue
			}
			for _, c := range level[g] { // a value may be read only in part
				p.findMissing(g.name, c.value, nil)
			}
		}
	}
	slices.Sort(unread)
	return slices.Compact(unread)
}

type prober struct {
	state    any
	tree     any // the checkpoint, in which candidates are changed temporarily
	original any // the result of decoding the unchanged tree
	dropped  []string
	found    map[group][]candidate
}

// A group identifies candidates that are probed together. Zero values are separate, so that a field
// with omitempty does not hide an unknown key of the same name.
type group struct {
	name string
	zero bool
}

type candidate struct {
	value any
	set   func(any)
}

// findMissing records the values within before that after lacks. name is the key of before.
func (p *prober) findMissing(name string, before, after any) {
	add := func(name string, value any, set func(any)) {
		if !slices.Contains(p.dropped, name) && !reflect.DeepEqual(p.alter(value), value) { // otherwise it holds no data
			g := group{name, value == false || value == "" || value == json.Number("0")}
			p.found[g] = append(p.found[g], candidate{value, set})
		}
	}
	switch before := before.(type) {
	case map[string]any:
		object, _ := after.(map[string]any)
		folded := make(map[string]any, len(object)) // encoding/json ignores the case of field names
		for key, value := range object {
			folded[strings.ToLower(key)] = value
		}
		for key, value := range before {
			kept, ok := object[key]
			if !ok {
				kept, ok = folded[strings.ToLower(key)]
			}
			if ok {
				p.findMissing(key, value, kept)
			} else {
				add(key, value, func(v any) { before[key] = v })
			}
		}
	case []any:
		list, _ := after.([]any)
		for i, value := range before {
			if i < len(list) {
				p.findMissing(name, value, list[i])
			} else {
				add(name+"[]", value, func(v any) { before[i] = v })
			}
		}
	}
}

// reads reports whether changing the candidates changes the result of decoding.
func (p *prober) reads(candidates []candidate) bool {
	for _, c := range candidates {
		c.set(p.alter(c.value))
		defer c.set(c.value)
	}
	return !reflect.DeepEqual(p.decode(), p.original)
}

// alter returns a copy of a JSON value in which every boolean, number and string differs, except
// below dropped keys.
func (p *prober) alter(value any) any {
	switch v := value.(type) {
	case bool:
		return !v
	case string:
		return v + "x"
	case json.Number:
		if f, _ := v.Float64(); f == 0 {
			return json.Number("1")
		}
		return json.Number("0")
	case []any:
		list := make([]any, len(v))
		for i := range v {
			list[i] = p.alter(v[i])
		}
		return list
	case map[string]any:
		object := maps.Clone(v)
		for key := range v {
			if !slices.Contains(p.dropped, key) {
				object[key] = p.alter(v[key])
			}
		}
		return object
	}
	return value
}

// decode decodes the tree into a new value of the state's type. It returns nil after an error.
func (p *prober) decode() any {
	defer func() { _ = recover() }() // an UnmarshalJSON method may not expect a zero receiver or altered values
	value := reflect.New(reflect.TypeOf(p.state).Elem()).Interface()
	if encoded, err := json.Marshal(p.tree); err != nil || json.Unmarshal(encoded, value) != nil {
		return nil
	}
	return value
}

func parse(encoded []byte) (tree any) {
	d := json.NewDecoder(bytes.NewReader(encoded))
	d.UseNumber()
	_ = d.Decode(&tree) // tree stays nil
	return tree
}
