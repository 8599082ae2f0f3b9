package compose

import (
	"bytes"
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/supnode/supnode/cli/eventline"
	"github.com/supnode/supnode/internal/textutil"
	"github.com/supnode/supnode/internal/yamlfile"
	sup "github.com/supnode/supnode/supervisor"
)

// maxExtends bounds the chain of extends that is searched for a position.
const maxExtends = 32

// sources finds the places in the files where a value was written, which compose-go does not keep.
type sources struct {
	docs   []entry            // the documents of the named and the included files
	opened map[string][]entry // by file name, including the files that services extend
	bases  map[string]string  // the project directories of included files
	uses   map[string]*use    // by the text of a scalar that has variables
}

// entry is a value in a file. key is nil for a document and for an element of a list.
type entry struct {
	file       string
	key, value *yaml.Node
}

// documents returns the documents of text, up to the first error.
func documents(file string, text []byte) (docs []entry) {
	for decoder := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var doc yaml.Node
		if decoder.Decode(&doc) != nil {
			return docs
		}
		for _, root := range doc.Content {
			docs = append(docs, entry{file: file, value: root})
		}
	}
}

// add adds documents and those that they include.
func (s *sources) add(docs []entry) {
	for _, doc := range docs {
		for _, include := range doc.children("include") {
			for _, item := range include.value.Content {
				s.include(entry{file: doc.file, value: item})
			}
		}
		s.docs = append(s.docs, doc)
	}
}

// include adds the files of one element of include. Their paths are relative to project_directory, or else
// to the first file.
func (s *sources) include(item entry) {
	base := ""
	for _, dir := range item.children("project_directory") {
		base = s.resolve(dir)
	}
	for _, path := range append(item.children("path"), item)[0].scalars() {
		name := s.resolve(path)
		base = cmp.Or(base, filepath.Dir(name))
		if included, first := s.open(path); first {
			s.bases[name] = base
			s.add(included)
		}
	}
}

// resolve returns the local path that a scalar names.
func (s *sources) resolve(path entry) string {
	if name := s.text(path); !filepath.IsAbs(name) {
		return filepath.Join(cmp.Or(s.bases[path.file], filepath.Dir(path.file)), name)
	}
	return s.text(path)
}

// open returns the documents of the file that a scalar names, and whether it was read for the first time.
func (s *sources) open(path entry) (docs []entry, first bool) {
	name := s.resolve(path)
	if docs, known := s.opened[name]; known {
		return docs, false
	}
	text, _ := yamlfile.Read(name) // compose-go reports errors
	text, _ = textutil.Text(text)
	s.opened[name] = documents(name, text)
	return s.opened[name], true
}

// text returns a scalar after interpolation.
func (s *sources) text(e entry) string {
	if u := s.uses[e.value.Value]; u != nil {
		return u.result
	}
	return e.value.Value
}

// walk visits the nodes below e once each, through aliases. visit says whether to descend into a value.
func (e entry) walk(visit func(entry) bool) {
	seen := map[*yaml.Node]bool{}
	var step func(entry)
	step = func(e entry) {
		if e.value.Alias != nil {
			e.value = e.value.Alias
		}
		if seen[e.value] && e.value.Kind != yaml.ScalarNode || !visit(e) {
			return
		}
		seen[e.value] = true
		for i, n := range e.value.Content {
			if e.value.Kind == yaml.SequenceNode {
				step(entry{e.file, nil, n})
			} else if i%2 == 1 {
				step(entry{e.file, e.value.Content[i-1], n})
			}
		}
	}
	step(entry{e.file, nil, e.value})
}

// children returns the values of a key in a mapping, in what it merges, or in the elements of a list.
func (e entry) children(key string) (found []entry) {
	e.walk(func(e entry) bool {
		if e.key != nil && e.key.Value == key {
			found = append(found, e)
		}
		return e.key == nil || e.key.Value == "<<"
	})
	// A key of the mapping itself overrides a merged one.
	if i := slices.IndexFunc(found, func(f entry) bool { return slices.Contains(e.value.Content, f.key) }); i >= 0 {
		return found[i : i+1]
	}
	return found
}

func (e entry) scalars() (found []entry) {
	e.walk(func(e entry) bool {
		if e.value.Kind == yaml.ScalarNode {
			found = append(found, e)
		}
		return true
	})
	return found
}

func below(entries []entry, path ...string) []entry {
	for _, key := range path {
		var next []entry
		for _, e := range entries {
			next = append(next, e.children(key)...)
			if e.hidesEarlier() {
				break
			}
		}
		entries = next
	}
	return entries
}

// find returns every place that sets the value at a path, with the overriding ones first.
func (s *sources) find(path ...string) []entry {
	docs := slices.Clone(s.docs)
	if slices.Reverse(docs); len(path) < 2 {
		return below(docs, path...)
	}
	found := below(docs, path[:2]...)
	for i := 0; i < min(len(found), maxExtends); i++ {
		for _, extends := range found[i].children("extends") {
			in := slices.DeleteFunc(slices.Clone(docs), func(doc entry) bool { return doc.file != extends.file })
			in = append(in, s.opened[extends.file]...)
			for _, file := range extends.children("file") {
				in, _ = s.open(file)
			}
			base := append(extends.children("service"), extends)[0]
			found = slices.Insert(found, i+1, below(in, "services", s.text(base))...)
		}
	}
	return below(found, path[2:]...)
}

// at returns the place of a path, or of its nearest ancestor that is written.
func (s *sources) at(path ...string) entry {
	for n := len(path); n >= 0; n-- {
		if found := s.find(path[:n]...); len(found) > 0 {
			return found[0]
		}
	}
	return entry{}
}

// scalars returns the scalars at and below a path, without those that are overridden.
func (s *sources) scalars(path ...string) []entry {
	return s.merged(path[len(path)-1], s.find(path...))
}

func (e entry) hidesEarlier() bool { return e.value.Tag == "!override" || e.value.Tag == "!reset" }

// merged returns the scalars that remain when Compose merges the values of a key, which come with the
// overriding one first. If in doubt it keeps a scalar, so that no check is skipped.
func (s *sources) merged(key string, values []entry) (all []entry) {
	parts := map[string][]entry{}
	for i, e := range values {
		switch {
		case e.value.Tag == "!reset", e.value.Tag == "!!null":
		case key == "env_file", key == "tmpfs", key == "build" && e.value.Kind == yaml.ScalarNode:
			all = append(all, e.scalars()...)
		case e.value.Kind == yaml.ScalarNode, key == "command", key == "entrypoint", key == "test":
			if len(parts) == 0 {
				return e.scalars()
			}
		case e.value.Kind == yaml.SequenceNode:
			for j, n := range slices.Backward(e.value.Content) {
				item := entry{file: e.file, value: cmp.Or(n.Alias, n)}
				id := cmp.Or(s.identity(key, item), fmt.Sprint(i, " ", j))
				parts[id] = append(parts[id], item)
			}
		default:
			e.walk(func(field entry) bool {
				if field.key == nil || field.key.Value == "<<" {
					return true
				}
				parts[field.key.Value] = append(parts[field.key.Value], e.children(field.key.Value)[0])
				return false
			})
		}
		if e.hidesEarlier() {
			break
		}
	}
	for _, id := range sortedKeys(parts) {
		all = append(all, s.merged(id, parts[id])...)
	}
	return all
}

// identity returns what an element of the list key shares with the elements that it replaces, or "".
func (s *sources) identity(key string, item entry) (id string) {
	switch target := item.children("target"); {
	case key == "environment" || key == "args":
		id, _, _ = strings.Cut(s.text(item), "=")
	case key == "volumes" && len(target) > 0:
		id = s.text(target[0])
	case key == "volumes":
		id = sup.ParseMount(s.text(item)).Target
	}
	return id
}

// item is like at for the element of a list that contains the text.
func (s *sources) item(text string, path ...string) entry {
	for _, e := range s.scalars(path...) {
		if strings.Contains(s.text(e), text) {
			return e
		}
	}
	return s.at(path...)
}

func (e entry) error(message string) *yamlfile.Error {
	at := cmp.Or(e.key, e.value, &yaml.Node{Line: 1, Column: 1})
	return &yamlfile.Error{File: e.file, Line: at.Line, Column: at.Column, Message: eventline.Printable(message)}
}
