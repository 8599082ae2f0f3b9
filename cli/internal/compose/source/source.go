// Package source finds the places in Compose files where a value was written, which compose-go does not keep.
package source

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"

	"github.com/supnode/supnode/cli/internal/compose/vars"
	"github.com/supnode/supnode/cli/internal/compose/yamltree"
	"github.com/supnode/supnode/internal/manifest/yamlfile"
	"github.com/supnode/supnode/internal/textutil/textfile"
)

// maxExtends bounds the chain of extends that is searched for a position.
const maxExtends = 32

// Files holds the documents of a project.
type Files struct {
	Docs   []entry            // the documents of the named and the included files
	opened map[string][]entry // by file name, including the files that services extend
	Bases  map[string]string  // the project directories of included files
	Uses   vars.Uses          // by the text of a scalar that has variables
}

type entry = yamltree.Entry

// New returns a set without documents.
func New() *Files {
	return &Files{Uses: vars.Uses{}, opened: map[string][]entry{}, Bases: map[string]string{}}
}

// Add adds documents and those that they include.
func (s *Files) Add(docs []entry) {
	for _, doc := range docs {
		for _, include := range doc.Children("include") {
			for _, item := range include.Value.Content {
				s.include(entry{File: doc.File, Value: item})
			}
		}
		s.Docs = append(s.Docs, doc)
	}
}

// include adds the files of one element of include. Their paths are relative to project_directory, or else
// to the first file.
func (s *Files) include(item entry) {
	base := ""
	for _, dir := range item.Children("project_directory") {
		base = s.resolve(dir)
	}
	for _, path := range append(item.Children("path"), item)[0].Scalars() {
		name := s.resolve(path)
		base = cmp.Or(base, filepath.Dir(name))
		if included, first := s.open(path); first {
			s.Bases[name] = base
			s.Add(included)
		}
	}
}

// resolve returns the local path that a scalar names.
func (s *Files) resolve(path entry) string {
	if name := s.Text(path); !filepath.IsAbs(name) {
		return filepath.Join(cmp.Or(s.Bases[path.File], filepath.Dir(path.File)), name)
	}
	return s.Text(path)
}

// open returns the documents of the file that a scalar names, and whether it was read for the first time.
func (s *Files) open(path entry) (docs []entry, first bool) {
	name := s.resolve(path)
	if docs, known := s.opened[name]; known {
		return docs, false
	}
	text, _ := yamlfile.Read(name) // compose-go reports errors
	text, _ = textfile.Text(text)
	s.opened[name] = yamltree.Documents(name, text)
	return s.opened[name], true
}

// Text returns a scalar after interpolation.
func (s *Files) Text(e entry) string {
	if u := s.Uses[e.Value.Value]; u != nil {
		return u.Result
	}
	return e.Value.Value
}

// Find returns every place that sets the value at a path, with the overriding ones first.
func (s *Files) Find(path ...string) []entry {
	docs := slices.Clone(s.Docs)
	if slices.Reverse(docs); len(path) < 2 {
		return yamltree.Below(docs, path...)
	}
	found := yamltree.Below(docs, path[:2]...)
	for i := 0; i < min(len(found), maxExtends); i++ {
		for _, extends := range found[i].Children("extends") {
			in := slices.DeleteFunc(slices.Clone(docs), func(doc entry) bool { return doc.File != extends.File })
			in = append(in, s.opened[extends.File]...)
			for _, file := range extends.Children("file") {
				in, _ = s.open(file)
			}
			base := append(extends.Children("service"), extends)[0]
			found = slices.Insert(found, i+1, yamltree.Below(in, "services", s.Text(base))...)
		}
	}
	return yamltree.Below(found, path[2:]...)
}

// At returns the place of a path, or of its nearest ancestor that is written.
func (s *Files) At(path ...string) entry {
	for n := len(path); n >= 0; n-- {
		if found := s.Find(path[:n]...); len(found) > 0 {
			return found[0]
		}
	}
	return entry{}
}

// Scalars returns the scalars at and below a path, without those that are overridden.
func (s *Files) Scalars(path ...string) []entry {
	return yamltree.Merged(path[len(path)-1], s.Find(path...), s.Text)
}

// Item is like At for the element of a list that contains the text.
func (s *Files) Item(text string, path ...string) entry {
	for _, e := range s.Scalars(path...) {
		if strings.Contains(s.Text(e), text) {
			return e
		}
	}
	return s.At(path...)
}
