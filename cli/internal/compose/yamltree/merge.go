package yamltree

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	sup "github.com/supnode/supnode/supervisor"
)

// Merged returns the scalars that remain when Compose merges the values of a key, which come with the
// overriding one first. If in doubt it keeps a scalar, so that no check is skipped. text
// returns a scalar after interpolation.
func Merged(key string, values []Entry, text func(Entry) string) (all []Entry) {
	parts := map[string][]Entry{}
	for i, e := range values {
		switch {
		case e.Value.Tag == "!reset", e.Value.Tag == "!!null":
		case key == "env_file", key == "tmpfs", key == "build" && e.Value.Kind == yaml.ScalarNode:
			all = append(all, e.Scalars()...)
		case e.Value.Kind == yaml.ScalarNode, key == "command", key == "entrypoint", key == "test":
			if len(parts) == 0 {
				return e.Scalars()
			}
		case e.Value.Kind == yaml.SequenceNode:
			for j, n := range slices.Backward(e.Value.Content) {
				item := Entry{File: e.File, Value: cmp.Or(n.Alias, n)}
				id := cmp.Or(identity(key, item, text), fmt.Sprint(i, " ", j))
				parts[id] = append(parts[id], item)
			}
		default:
			e.Walk(func(field Entry) bool {
				if field.Key == nil || field.Key.Value == "<<" {
					return true
				}
				parts[field.Key.Value] = append(parts[field.Key.Value], e.Children(field.Key.Value)[0])
				return false
			})
		}
		if e.HidesEarlier() {
			break
		}
	}
	for _, id := range slices.Sorted(maps.Keys(parts)) {
		all = append(all, Merged(id, parts[id], text)...)
	}
	return all
}

// identity returns what an element of the list key shares with the elements that it replaces, or "".
func identity(key string, item Entry, text func(Entry) string) (id string) {
	switch target := item.Children("target"); {
	case key == "environment" || key == "args":
		id, _, _ = strings.Cut(text(item), "=")
	case key == "volumes" && len(target) > 0:
		id = text(target[0])
	case key == "volumes":
		id = sup.ParseMount(text(item)).Target
	}
	return id
}

// Clone returns a deep copy of a decoded YAML value.
func Clone(value any) any {
	switch value := value.(type) {
	case map[string]any:
		copied := make(map[string]any, len(value))
		for key, v := range value {
			copied[key] = Clone(v)
		}
		return copied
	case []any:
		copied := slices.Clone(value)
		for i, v := range value {
			copied[i] = Clone(v)
		}
		return copied
	}
	return value
}
