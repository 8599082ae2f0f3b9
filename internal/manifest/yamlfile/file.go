package yamlfile

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/supnode/supnode/internal/textutil/textfile"
	"go.yaml.in/yaml/v4"
)

// Limits on the bytes, values and nesting of a file. They apply with aliases expanded.
const (
	MaxSize   = 16 << 20
	MaxValues = 1_000_000
	MaxDepth  = 100
)

// File is a parsed file.
type File struct {
	name string
	src  string
	root *value // nil if the file is empty
}

// place is a position in the file, counted from 1.
type place struct{ line, column int }

type kind uint8

const (
	null kind = iota
	scalar
	sequence
	mapping
)

// value is one node of the file, aliases resolved.
type value struct {
	kind   kind
	at     place
	scalar any // string, bool, int64, uint64, float64, or a json.Number with the source text
	text   string
	items  []*value
	fields []field
}

type field struct {
	key   string
	at    place
	value *value
}

func (v *value) field(key string) *field {
	for i := range v.fields {
		if v.fields[i].key == key {
			return &v.fields[i]
		}
	}
	return nil
}

// Read reads at most MaxSize+1 bytes of a file, so that Parse rejects an endless one such as a device.
func Read(name string) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, MaxSize+1))
}

// Parse parses a YAML or JSON file of one document; name is used in errors. The error is an Errors.
func Parse(name string, src []byte) (*File, error) {
	files, err := ParseAll(name, src)
	if err != nil {
		return nil, err
	}
	if len(files) > 1 {
		return nil, Errors{files[1].at(files[1].root.at, "a second document begins here; this file must contain only one")}
	}
	return files[0], nil
}

// ParseAll parses a file with any number of documents and returns a File for each, at least one.
func ParseAll(name string, src []byte) ([]*File, error) {
	f := &File{name: name}
	if len(src) > MaxSize {
		return nil, Errors{f.at(place{1, 1}, "the file has more than the limit of %d bytes", MaxSize)}
	}
	text, err := textfile.Text(src)
	if wrong := (*textfile.EncodingError)(nil); errors.As(err, &wrong) {
		f.src = string(src)
		return nil, Errors{f.at(place{wrong.Line, wrong.Column}, "%s", wrong.Problem)}
	}
	if err != nil {
		return nil, Errors{f.at(place{1, 1}, "%s", err)}
	}
	f.src = withoutComments(string(text))
	masked := strings.Map(mask, f.src)
	docs, syntax := f.documents(masked)
	if syntax != nil {
		return nil, Errors{syntax}
	}
	var files []*File
	r := reader{file: f, masked: masked != f.src}
	for _, doc := range docs {
		r.anchors = map[*yaml.Node]size{}
		if !r.measure(doc) {
			return nil, r.errs
		}
	}
	for _, doc := range docs {
		root := r.read(doc, 0)
		if root.kind == scalar && joined.MatchString(root.text) {
			return nil, Errors{f.at(root.at, missingSpace)}
		}
		root.fields = slices.DeleteFunc(root.fields, func(f field) bool { return strings.HasPrefix(f.key, "x-") })
		r.commands(root)
		files = append(files, &File{name: name, src: f.src, root: root})
	}
	if len(r.errs) > 0 {
		return nil, r.errs.Sorted()
	}
	if files == nil {
		return []*File{f}, nil
	}
	return files, nil
}

// Errorf returns an error located at path, such as "cluster.servers[0].addr", or at its nearest
// ancestor in the file.
func (f *File) Errorf(path, format string, args ...any) *Error {
	at, _ := f.find(path)
	e := f.at(at, format, args...)
	e.Field = path
	return e
}

// ErrorAtKey is like Errorf but points at the key instead of its value.
func (f *File) ErrorAtKey(path, format string, args ...any) *Error {
	e := f.Errorf(path, format, args...)
	parent, name := "", path
	if i := strings.LastIndexByte(path, '.'); i >= 0 {
		parent, name = path[:i], path[i+1:]
	}
	if v := f.value(parent); v != nil && v.field(name) != nil {
		at := v.field(name).at
		e.Line, e.Column, e.Excerpt = at.line, at.column, excerpt(f.src, at.line, at.column)
	}
	return e
}

// value returns the value at path, or nil.
func (f *File) value(path string) *value {
	v := f.root
	for _, step := range steps(path) {
		switch {
		case v == nil || step.index >= len(v.items):
			return nil
		case step.index >= 0:
			v = v.items[step.index]
		case v.field(step.key) == nil:
			return nil
		default:
			v = v.field(step.key).value
		}
	}
	return v
}

// Has reports whether the file has a non-null value at path.
func (f *File) Has(path string) bool {
	_, found := f.find(path)
	return found
}

func (f *File) at(p place, format string, args ...any) *Error {
	return &Error{File: f.name, Line: p.line, Column: p.column, Message: fmt.Sprintf(format, args...),
		Excerpt: excerpt(f.src, p.line, p.column)}
}

// find follows path as far as it exists. A missing value is located at its parent's key.
func (f *File) find(path string) (at place, found bool) {
	at = place{1, 1}
	v := f.root
	for _, step := range steps(path) {
		if v == nil {
			return at, false
		}
		if step.index >= 0 {
			if v.kind != sequence || step.index >= len(v.items) {
				return at, false
			}
			v = v.items[step.index]
			at = v.at
			continue
		}
		fd := v.field(step.key)
		if fd == nil {
			return at, false
		}
		v = fd.value
		at = fd.at
	}
	if v == nil || v.kind == null {
		return at, false
	}
	return v.at, true
}

type step struct {
	key   string
	index int // -1 if the step selects a key
}

// steps splits a path such as "a.b[2].c".
func steps(path string) []step {
	var out []step
	for _, part := range strings.FieldsFunc(path, func(r rune) bool { return r == '.' || r == '[' }) {
		var i int
		if n, err := fmt.Sscanf(part, "%d]", &i); n == 1 && err == nil {
			out = append(out, step{index: i})
		} else {
			out = append(out, step{key: part, index: -1})
		}
	}
	return out
}

// Sorted puts errors in the order of the file.
func (e Errors) Sorted() Errors {
	slices.SortStableFunc(e, func(a, b *Error) int {
		return cmp.Or(cmp.Compare(a.Line, b.Line), cmp.Compare(a.Column, b.Column))
	})
	return e
}
