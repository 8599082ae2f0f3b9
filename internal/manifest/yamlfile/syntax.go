package yamlfile

import (
	"errors"
	"io"
	"slices"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v4"
)

// documents parses the source of f. Valid YAML is never rewritten: the spellings that normalize
// accepts are tried only if the source cannot be used as it is.
func (f *File) documents(src string) ([]*yaml.Node, *Error) {
	normal, values := normalize(src)
	if values > MaxValues { // before the parser allocates a node for each
		return nil, f.at(place{1, 1}, "the file has more than the limit of %d values", MaxValues)
	}
	docs, err := load(src)
	if normal != src && (err != nil || slices.ContainsFunc(docs, hasJoinedKey)) {
		docs, err = load(normal)
	}
	if err != nil {
		return nil, f.syntaxError(err)
	}
	return docs, nil
}

// load returns the root nodes of the documents that are not empty.
func load(src string) (docs []*yaml.Node, err error) {
	decoder := yaml.NewDecoder(strings.NewReader(src))
	for {
		var doc yaml.Node
		if err := decoder.Decode(&doc); err == io.EOF {
			return docs, nil
		} else if err != nil {
			return nil, err
		}
		if len(doc.Content) > 0 && !isEmpty(doc.Content[0]) {
			docs = append(docs, doc.Content[0])
		}
	}
}

func isPlain(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.Style == 0 }
func isEmpty(n *yaml.Node) bool { return isPlain(n) && n.Value == "" }

// hasJoinedKey reports whether n contains a mapping such as {port:80}, which YAML reads as a key
// without a value.
func hasJoinedKey(n *yaml.Node) bool {
	if n.Kind == yaml.MappingNode && n.Style&yaml.FlowStyle != 0 {
		for kv := range slices.Chunk(n.Content, 2) {
			if isPlain(kv[0]) && strings.Contains(kv[0].Value, ":") && isEmpty(kv[1]) {
				return true
			}
		}
	}
	return slices.ContainsFunc(n.Content, hasJoinedKey)
}

func (f *File) syntaxError(err error) *Error {
	if kind := f.Kind(); kind != "" {
		return f.at(place{1, 1}, "this is %s; write YAML or JSON", kind)
	}
	syntax, ok := errors.AsType[*yaml.LoadError](err)
	if !ok {
		return f.at(place{1, 1}, "this is not valid YAML: %s", err)
	}
	mark := syntax.Mark
	atEnd := mark.Line > strings.Count(strings.TrimSpace(f.src), "\n")+1
	if syntax.ContextMark.Line > 0 && (atEnd || strings.Contains(syntax.ContextMsg, "simple key")) { // the library's wording
		mark = syntax.ContextMark // where the unfinished construct began
	}
	at := place{max(mark.Line, 1), max(mark.Column, 1)}
	return f.at(at, "this is not valid YAML: %s%s", syntax.Message, f.explain(at.line, syntax.Message))
}

// The parser follows YAML 1.1 in rejecting control characters and treating NEL, LS and PS as line
// breaks. They are text in JSON, so they are moved to a private-use plane while it runs.
const maskPlane = 0x100000

func needsMask(r rune) bool {
	return unicode.IsControl(r) && r != '\t' && r != '\n' && r != '\r' || r == '\u2028' || r == '\u2029'
}

func mask(r rune) rune {
	if needsMask(r) {
		return r + maskPlane
	}
	return r
}

func unmask(r rune) rune {
	if r >= maskPlane && needsMask(r-maskPlane) {
		return r - maskPlane
	}
	return r
}
