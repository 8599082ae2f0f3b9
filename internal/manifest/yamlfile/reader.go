package yamlfile

import (
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"
)

// maxErrors bounds the errors reported for one file.
const maxErrors = 100

// reader converts the parser's nodes to values and expands aliases.
type reader struct {
	file    *File
	masked  bool                // the source was passed through mask
	total   size                // the size of all documents so far, with aliases expanded
	anchors map[*yaml.Node]size // the complete anchored nodes of this document
	keys    map[string]bool     // the matches of keyAfterComma, once hasColon has needed them
	errs    Errors
}

type size struct{ values, bytes int }

func (r *reader) errorf(at place, format string, args ...any) {
	if len(r.errs) < maxErrors {
		r.errs = append(r.errs, r.file.at(at, format, args...))
	}
}

func position(n *yaml.Node) place {
	if isEmpty(n) {
		return place{n.Line, n.Column + 1} // where the value would begin
	}
	return place{n.Line, n.Column}
}

// measure adds the expanded size of n to the total without expanding it, and reports whether n is
// safe to read.
func (r *reader) measure(n *yaml.Node) bool {
	before, own := r.total, size{1, len(n.Value)}
	if n.Kind == yaml.AliasNode {
		var defined bool
		own, defined = r.anchors[n.Alias]
		if !defined {
			r.errorf(position(n), "anchor &%s is not defined before this alias", n.Value)
			return false
		}
	}
	r.total = size{r.total.values + own.values, r.total.bytes + own.bytes}
	if r.total.values > MaxValues || r.total.bytes > MaxSize {
		r.errorf(position(n), "with aliases expanded, the file exceeds the limit of %d values or %d bytes", MaxValues, MaxSize)
		return false
	}
	for i, child := range n.Content {
		if n.Kind == yaml.MappingNode && i%2 == 0 {
			r.total.values-- // a key is not a value
		}
		if !r.measure(child) {
			return false
		}
	}
	if n.Anchor != "" {
		r.anchors[n] = size{r.total.values - before.values, r.total.bytes - before.bytes}
	}
	return true
}

func (r *reader) read(n *yaml.Node, depth int) *value {
	if n.Kind == yaml.AliasNode {
		v := r.read(n.Alias, depth+1)
		v.at = position(n)
		return v
	}
	v := &value{at: position(n)}
	switch {
	case depth > MaxDepth:
		r.errorf(v.at, "the document is nested deeper than %d levels", MaxDepth)
	case n.Style&yaml.TaggedStyle != 0 || n.Tag == "!":
		r.errorf(v.at, "YAML tags are not supported; quote text that begins with !")
	case n.Kind == yaml.SequenceNode:
		v.kind = sequence
		for _, item := range n.Content {
			v.items = append(v.items, r.read(item, depth+1))
		}
	case n.Kind == yaml.MappingNode:
		r.readMapping(v, n, depth)
	default:
		r.readScalar(v, n)
	}
	return v
}

func (r *reader) readScalar(v *value, n *yaml.Node) {
	v.kind, v.text = scalar, n.Value
	if r.masked {
		v.text = strings.Map(unmask, v.text)
	}
	if !isPlain(n) {
		v.scalar = v.text
		return
	}
	switch v.text {
	case "", "~", "null", "Null", "NULL":
		v.kind = null
	case "true", "True", "TRUE":
		v.scalar = true
	case "false", "False", "FALSE":
		v.scalar = false
	case ".inf", ".Inf", ".INF", "-.inf", "-.Inf", "-.INF", ".nan", ".NaN", ".NAN":
		r.errorf(v.at, "%s is not a finite number", v.text)
	default:
		if hasStrayNoBreak(v.text) {
			r.errorf(v.at, "this contains a no-break space; use an ordinary space or quote the text")
		}
		v.scalar = numberOrString(v.text)
	}
}

var jsonNumber = regexp.MustCompile(`^-?(0|[1-9][0-9]*)(\.[0-9]+)?([eE][-+]?[0-9]+)?$`)

// ambiguousOctal matches numbers such as 010, which is eight in YAML 1.1 and ten in YAML 1.2. They are
// text, which suits modes and is an error where a number is expected.
var ambiguousOctal = regexp.MustCompile(`^[-+]?0+[1-9][0-9]+$`)

// numberOrString resolves a plain scalar. JSON numbers that are not integers keep their spelling.
func numberOrString(text string) any {
	if !strings.Contains("0123456789+-.", text[:1]) {
		return text
	}
	digits := strings.ReplaceAll(text, "_", "")
	if ambiguousOctal.MatchString(digits) {
		return text
	}
	if n, err := strconv.ParseInt(digits, 0, 64); err == nil {
		return n
	}
	if n, err := strconv.ParseUint(digits, 0, 64); err == nil {
		return n
	}
	if jsonNumber.MatchString(text) {
		return json.Number(text)
	}
	if n, err := strconv.ParseFloat(digits, 64); err == nil && strings.Contains(text, ".") {
		return n
	}
	return text
}

// readMapping reads the fields of n, then those of its merge keys. The first definition wins.
func (r *reader) readMapping(v *value, n *yaml.Node, depth int) {
	v.kind = mapping
	seen := map[string]place{}
	var merged []field
	if cut := r.cutAtComma(n); cut != nil {
		r.errorf(position(cut), "inside { }, a comma ends this value; put the whole value in quotes")
		return
	}
	for kv := range slices.Chunk(n.Content, 2) {
		key, item := r.read(kv[0], depth), r.read(kv[1], depth+1)
		_, isString := key.scalar.(string)
		switch first, duplicate := seen[key.text]; {
		case !isString:
			r.errorf(key.at, "keys must be strings; quote this one%s", r.file.hint(key.at.line, causes))
		case duplicate:
			r.errorf(key.at, "key %q is already defined at line %d", key.text, first.line)
		case isPlain(kv[0]) && strings.Contains(key.text, noBreak):
			r.errorf(key.at, "this key contains a no-break space; use an ordinary space")
		case isPlain(kv[0]) && key.text == "<<":
			merged = append(merged, r.mergedFields(item)...)
		default:
			seen[key.text] = key.at
			v.fields = append(v.fields, field{key.text, key.at, item})
		}
		if len(r.errs) >= maxErrors {
			return
		}
	}
	for _, f := range merged {
		if _, duplicate := seen[f.key]; !duplicate {
			seen[f.key] = f.at
			v.fields = append(v.fields, f)
		}
	}
}

// cutAtComma returns the value in a mapping such as {cron: 0 9 * * 1,3} whose rest became a key, or nil.
func (r *reader) cutAtComma(n *yaml.Node) *yaml.Node {
	for i := 2; i < len(n.Content) && n.Style&yaml.FlowStyle != 0; i += 2 {
		before, key := n.Content[i-1], n.Content[i]
		adjacent := key.Line == before.Line && key.Column == before.Column+utf8.RuneCountInString(before.Value)+1
		if isPlain(before) && !isEmpty(before) && isPlain(key) && isEmpty(n.Content[i+1]) && adjacent && !r.hasColon(key.Value) {
			return before
		}
	}
	return nil
}

var keyAfterComma = regexp.MustCompile(`,([\w-]+) *:`)

// hasColon reports whether the file writes a word as a key after a comma. The parser gives the same
// nodes for {a: 1,b} and for {a: 1,b: }, in which b is left empty on purpose.
func (r *reader) hasColon(word string) bool {
	if r.keys == nil {
		r.keys = map[string]bool{}
		for _, m := range keyAfterComma.FindAllStringSubmatch(r.file.src, -1) {
			r.keys[m[1]] = true
		}
	}
	return r.keys[word]
}

func (r *reader) mergedFields(from *value) (fields []field) {
	parts := []*value{from}
	if from.kind == sequence {
		parts = from.items
	}
	for _, part := range parts {
		if part.kind != mapping {
			r.errorf(from.at, "<< needs a mapping, such as *common, or a list of mappings")
		}
		fields = append(fields, part.fields...)
	}
	return fields
}
