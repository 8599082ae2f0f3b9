package admin

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/supnode/supnode/internal/textutil"
	sup "github.com/supnode/supnode/supervisor"
)

// An object of a manifest is known by its holder, the name of the field that holds it.
const (
	ofSupervisor = "supervisor"
	ofChild      = "children"
	otherRequest = "" // the body of a request that has no spec
)

// manifestFields describes the fields of each object in a manifest.
type manifestFields struct {
	names     map[string][]string        // by holder
	types     map[[2]string]reflect.Type // by holder and name, without pointers
	durations []string                   // the names of durations, including those of other requests
}

var manifestObjects = func() manifestFields {
	m := manifestFields{map[string][]string{}, map[[2]string]reflect.Type{}, []string{"lease_ttl", "heartbeat_interval"}}
	m.add(ofSupervisor, reflect.TypeFor[sup.Spec]())
	m.add(ofChild, reflect.TypeFor[sup.ExecArgs]())
	return m
}()

func (m *manifestFields) add(holder string, t reflect.Type) {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	if t == reflect.TypeFor[sup.Duration]() {
		m.durations = append(m.durations, holder)
	}
	if t.Kind() != reflect.Struct {
		return
	}
	holder = canonicalHolder(holder)
	for _, f := range reflect.VisibleFields(t) {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		flat := f.Type == reflect.TypeFor[json.RawMessage]() // ExecArgs has its type
		if name == "" || name == "-" || flat || slices.Contains(m.names[holder], name) {
			continue
		}
		m.names[holder] = append(m.names[holder], name)
		if f.Type.Kind() == reflect.Pointer {
			f.Type = f.Type.Elem()
		}
		m.types[[2]string{holder, name}] = f.Type
		m.add(name, f.Type)
	}
}

func canonicalHolder(name string) string {
	if name == "child_template" || name == "args" {
		return ofChild
	}
	return name
}

// splitLocation returns the location of the object that contains a field, with a trailing dot, that
// object's holder, and the field's name. root is the holder of the body.
func splitLocation(location, root string) (parent, holder, name string) {
	i := strings.LastIndexByte(location, '.')
	if i < 0 {
		return "", root, location
	}
	holder, _, _ = strings.Cut(location[strings.LastIndexByte(location[:i], '.')+1:i], "[")
	return location[:i+1], canonicalHolder(holder), location[i+1:]
}

// fieldHint returns advice about an unknown field as a suffix for its message, and the field of the
// same object that was probably meant. Either may be empty.
func fieldHint(holder, name string) (hint, meant string) {
	const maxName = 64 // bounds the cost of the comparisons
	known := manifestObjects.names[holder]
	if holder == otherRequest { // many share their field names with specs
		known = slices.Concat(manifestObjects.names[ofSupervisor], manifestObjects.names[ofChild])
	}
	if len(name) > maxName || holder == otherRequest && slices.Contains(known, name) {
		return "", ""
	}
	if i := slices.IndexFunc(known, func(k string) bool { return foldName(k) == foldName(name) }); i >= 0 {
		return fmt.Sprintf("; did you mean %q?", known[i]), known[i]
	}
	if hint, meant := foreignField(holder, name); hint != "" {
		return hint, meant
	}
	switch {
	case strings.HasPrefix(name, "x-"):
		return "; keys that begin with x- are ignored only at the top level of a file", ""
	case slices.Contains(manifestObjects.names[ofChild], name):
		return "; it is a field of a child", ""
	case slices.Contains(manifestObjects.names[ofSupervisor], name):
		return "; it is a field of a supervisor", ""
	}
	if meant = textutil.Closest(name, known); meant != "" && (holder != otherRequest || meant != "tty") { // a ttl is no terminal
		return fmt.Sprintf("; did you mean %q?", meant), meant
	}
	if hint, _ := foreignField(ofChild, name); hint != "" && holder == ofSupervisor {
		return "; it belongs to a child" + hint, ""
	}
	return "", ""
}

// foldName makes max_per_node, max-per-node and maxPerNode equal.
func foldName(name string) string {
	return strings.ToLower(strings.NewReplacer("_", "", "-", "").Replace(name))
}
