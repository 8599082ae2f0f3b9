package override

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// commentWidth is the column at which comments are wrapped.
const commentWidth = 110

// node is a line of a YAML file, with the comments above it and the lines below it. A node without a value or such
// lines shows only its comments.
type node struct {
	key      string // only identifies an element of a list
	isItem   bool
	value    string // in YAML
	comments []string
	children []*node
}

// at returns the node at a path of keys, and creates it if needed.
func (n *node) at(path ...string) *node {
	for _, key := range path {
		i := slices.IndexFunc(n.children, func(c *node) bool { return c.key == key })
		if i < 0 {
			i, n.children = len(n.children), append(n.children, &node{key: key})
		}
		n = n.children[i]
	}
	return n
}

// item returns an element of a list.
func (n *node) item(id string) *node {
	n = n.at(id)
	n.isItem = true
	return n
}

func (n *node) set(value string) *node {
	n.value = value
	return n
}

// say adds a paragraph to the comments. One that begins with a space is meant to be copied, and is not wrapped.
func (n *node) say(format string, args ...any) *node {
	if text := fmt.Sprintf(format, args...); !slices.Contains(n.comments, text) {
		n.comments = append(n.comments, text)
	}
	return n
}

func (n *node) hasContent() bool {
	return n.value != "" || slices.ContainsFunc(n.children, (*node).hasContent)
}

// String returns the file of which n is the root.
func (n *node) String() string {
	var b strings.Builder
	n.writeComments(&b, "")
	n.writeChildren(&b, "")
	return b.String()
}

func (n *node) writeChildren(b *strings.Builder, indent string) {
	for _, c := range n.children {
		c.writeComments(b, indent)
		value := c.value
		if value == replaceList && !slices.ContainsFunc(c.children, (*node).hasContent) {
			value += " []"
		}
		switch {
		case !c.hasContent():
		case c.isItem:
			fmt.Fprintf(b, "%s- %s\n", indent, value)
		default:
			fmt.Fprintf(b, "%s%s\n", indent, strings.TrimSpace(quote(c.key)+": "+value))
		}
		c.writeChildren(b, indent+"  ")
	}
}

// replaceList is the value of a list that replaces that of the earlier files instead of being merged into it.
const replaceList = "!override"

// escape replaces the characters that could end a line, control a terminal or be invalid in YAML.
func escape(text string) string {
	var b strings.Builder
	for _, r := range text {
		if strconv.IsPrint(r) {
			b.WriteRune(r)
		} else {
			b.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		}
	}
	return b.String()
}

func (n *node) writeComments(b *strings.Builder, indent string) {
	for _, text := range n.comments {
		text = escape(text)
		words := []string{text}
		if !strings.HasPrefix(text, " ") {
			words = strings.Fields(text)
		}
		line := indent + "#"
		for i, word := range words {
			if i > 0 && len(line)+len(word) >= commentWidth {
				b.WriteString(line + "\n")
				line = indent + "#"
			}
			line += " " + word
		}
		b.WriteString(line + "\n")
	}
}

var (
	plainText = regexp.MustCompile(`^([A-Za-z/]|\./)([\w./:-]*[\w/])?$`)
	keyword   = regexp.MustCompile(`(?i)^(y|n|yes|no|on|off|true|false|null)$`)
)

// quote returns a value in YAML, protected from interpolation.
func quote(value any) string {
	if text, ok := value.(string); ok && plainText.MatchString(text) && !keyword.MatchString(text) {
		return text
	}
	encoded, _ := json.Marshal(value) // it came from YAML
	return escape(strings.ReplaceAll(string(encoded), "$", "$$"))
}
