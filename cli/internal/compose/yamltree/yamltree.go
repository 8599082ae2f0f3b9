// Package yamltree finds values and their positions in a Compose file, through aliases and merges.
package yamltree

import (
	"bytes"
	"cmp"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/supnode/supnode/cli/internal/eventline"
	"github.com/supnode/supnode/internal/manifest/yamlfile"
)

// Entry is a value in a file. Key is nil for a document and for an element of a list.
type Entry struct {
	File       string
	Key, Value *yaml.Node
}

// Documents returns the documents of text, up to the first error.
func Documents(file string, text []byte) (docs []Entry) {
	for decoder := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var doc yaml.Node
		if decoder.Decode(&doc) != nil {
			return docs
		}
		for _, root := range doc.Content {
			docs = append(docs, Entry{File: file, Value: root})
		}
	}
}

// Walk visits the nodes below e once each, through aliases. visit says whether to descend into a value.
func (e Entry) Walk(visit func(Entry) bool) {
	seen := map[*yaml.Node]bool{}
	var step func(Entry)
	step = func(e Entry) {
		if e.Value.Alias != nil {
			e.Value = e.Value.Alias
		}
		if seen[e.Value] && e.Value.Kind != yaml.ScalarNode || !visit(e) {
			return
		}
		seen[e.Value] = true
		for i, n := range e.Value.Content {
			if e.Value.Kind == yaml.SequenceNode {
				step(Entry{e.File, nil, n})
			} else if i%2 == 1 {
				step(Entry{e.File, e.Value.Content[i-1], n})
			}
		}
	}
	step(Entry{e.File, nil, e.Value})
}

// Children returns the values of a key in a mapping, in what it merges, or in the elements of a list.
func (e Entry) Children(key string) (found []Entry) {
	e.Walk(func(e Entry) bool {
		if e.Key != nil && e.Key.Value == key {
			found = append(found, e)
		}
		return e.Key == nil || e.Key.Value == "<<"
	})
	// A key of the mapping itself overrides a merged one.
	if i := slices.IndexFunc(found, func(f Entry) bool { return slices.Contains(e.Value.Content, f.Key) }); i >= 0 {
		return found[i : i+1]
	}
	return found
}

// Scalars returns the scalars at and below e.
func (e Entry) Scalars() (found []Entry) {
	e.Walk(func(e Entry) bool {
		if e.Value.Kind == yaml.ScalarNode {
			found = append(found, e)
		}
		return true
	})
	return found
}

// Below returns the values at a path of keys, up to one that hides those of earlier files.
func Below(entries []Entry, path ...string) []Entry {
	for _, key := range path {
		var next []Entry
		for _, e := range entries {
			next = append(next, e.Children(key)...)
			if e.HidesEarlier() {
				break
			}
		}
		entries = next
	}
	return entries
}

// HidesEarlier reports whether e replaces the values of earlier files instead of being merged with them.
func (e Entry) HidesEarlier() bool { return e.Value.Tag == "!override" || e.Value.Tag == "!reset" }

// Error returns an error at the position of e.
func (e Entry) Error(message string) *yamlfile.Error {
	at := cmp.Or(e.Key, e.Value, &yaml.Node{Line: 1, Column: 1})
	return &yamlfile.Error{File: e.File, Line: at.Line, Column: at.Column, Message: eventline.Printable(message)}
}
