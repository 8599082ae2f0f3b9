package admin

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	sup "github.com/supnode/supnode/supervisor"
)

// The rules of package supervisor also run in Apply, where their wording must not change. Advice for
// people is therefore added here.

// withHints improves the messages of errors in body, which is decoded JSON. root is its holder.
func withHints(body any, root string, wrong []sup.FieldError) []sup.FieldError {
	for i, e := range wrong {
		_, holder, name := splitLocation(e.Location, root)
		if e.Kind != sup.UnknownField {
			if hint := valueHint(holder, name, valueAt(body, e.Location)); hint != "" {
				wrong[i].Message = hint
			}
		} else if hint, _ := fieldHint(holder, name); hint != "" {
			wrong[i].Message = fmt.Sprintf("unknown field %q%s", name, hint)
		}
	}
	return wrong
}

// explained improves the errors that the rules found in a sup.Spec or sup.ChildSpec. removed are the
// errors of values that were taken out of it, which may have caused others.
func explained(spec any, wrong []sup.FieldError, removed ...sup.FieldError) []sup.FieldError {
	if len(wrong) == 0 {
		return nil
	}
	root := ofSupervisor
	if _, is := spec.(sup.ChildSpec); is {
		root = ofChild
	}
	var body any
	text, _ := json.Marshal(spec)
	_ = json.Unmarshal(text, &body) // without it, only the hints about values are lost
	wrong = withoutMisspelled(withHints(body, root, wrong), root)
	for _, e := range slices.Clone(wrong) {
		same := "" // the location of another error for the same mistake
		parent, holder, name := splitLocation(e.Location, root)
		if holder == "publish" && name == "listen" { // 80:8080 also lacks a port
			same = parent + "port"
		} else if strings.HasPrefix(name, "volumes[") { // an element that is not text is also empty
			same = parent + "volumes"
		}
		wrong = slices.DeleteFunc(wrong, func(e sup.FieldError) bool { return e.Location == same })
	}
	for _, cause := range removed {
		wrong = slices.DeleteFunc(wrong, followsFrom(cause, root))
	}
	return wrong
}

// withoutMisspelled drops the errors that report a field as missing which is only misspelled.
func withoutMisspelled(wrong []sup.FieldError, root string) []sup.FieldError {
	for _, cause := range slices.Clone(wrong) {
		if cause.Kind == sup.UnknownField {
			follows := followsFrom(cause, root)
			parent, holder, name := splitLocation(cause.Location, root)
			_, meant := fieldHint(holder, name)
			wrong = slices.DeleteFunc(wrong, func(e sup.FieldError) bool {
				return follows(e) && (e.Location == parent+meant || e.Location+"." == parent)
			})
		}
	}
	return wrong
}

// dependents lists the fields that can become invalid when a field of the same object is missing.
// * stands for all fields of a child or of its ready.
var dependents = map[string]string{
	"command": "*", "behavior": "*", "supervisor": "*", "image": "*", "tcp": "*", "http": "*",
	"bundle": "command dir args liveness ready volumes writable", "files": "command dir args liveness ready volumes",
	"port": "liveness ready publish container_port labels aliases", "restart": "ready", "init_timeout": "ready",
	"strategy": "child_template max_children", "on_disconnect": "replace_after", "user": "group",
	"network": "container_port aliases liveness ready publish", "publish": "aliases liveness ready",
	"container_port": "liveness ready publish",
	"healthcheck":    "*", "recheck": "failures", "initial": "max",
}

// followsFrom returns a function that reports whether an error may be due only to the lack of the value
// that cause rejected. Such an error is dropped; if it is real, it returns once cause is corrected.
func followsFrom(cause sup.FieldError, root string) func(sup.FieldError) bool {
	parent, holder, name := splitLocation(cause.Location, root)
	if cause.Kind == sup.UnknownField {
		_, name = fieldHint(holder, name)
	}
	name, _, _ = strings.Cut(name, "[")
	return func(e sup.FieldError) bool {
		below, within := strings.CutPrefix(e.Location, parent)
		field := below[:strings.IndexAny(below+".", ".[")]
		switch {
		case e.Kind == sup.UnknownField:
			return false
		case e.Location+"." == parent:
			return true
		case name == "id" || name == "count": // siblings refer to them
			return strings.Contains(e.Location, ".after[") || within && field == name
		case !within || name == "" || field == "children":
			return false
		case (holder == ofChild || holder == "ready") && dependents[name] == "*":
			return field != "id"
		}
		return field == name || slices.Contains(strings.Fields(dependents[name]), field)
	}
}

// valueAt returns the value at a location in decoded JSON, or nil.
func valueAt(body any, location string) any {
	for _, step := range locationSteps(location) {
		switch in := body.(type) {
		case map[string]any:
			body = in[step]
		case []any:
			n, err := strconv.Atoi(step)
			if err != nil || n < 0 || n >= len(in) {
				return nil
			}
			body = in[n]
		default:
			return nil
		}
	}
	return body
}

func locationSteps(location string) []string {
	return strings.FieldsFunc(location, func(r rune) bool { return strings.ContainsRune(".[]", r) })
}
