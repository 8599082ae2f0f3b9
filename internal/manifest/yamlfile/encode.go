package yamlfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// FromJSON converts JSON to YAML that Parse reads back as the same value. Keys keep their order.
func FromJSON(data []byte) ([]byte, error) {
	if !json.Valid(data) { // also bounds the nesting depth
		return nil, errors.New("convert to YAML: invalid JSON")
	}
	in := json.NewDecoder(bytes.NewReader(data))
	in.UseNumber()
	var out bytes.Buffer
	enc := yaml.NewEncoder(&out)
	enc.SetIndent(2)
	if err := errors.Join(enc.Encode(nextNode(in)), enc.Close()); err != nil {
		return nil, fmt.Errorf("convert to YAML: %w", err)
	}
	return out.Bytes(), nil
}

// nextNode converts the next value of a valid JSON document.
func nextNode(in *json.Decoder) *yaml.Node {
	switch token, _ := in.Token(); token := token.(type) {
	case nil:
		return &yaml.Node{Kind: yaml.ScalarNode, Value: "null"}
	case string:
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: token, Style: stringStyle(token)}
	case json.Delim:
		n := &yaml.Node{Kind: yaml.MappingNode}
		for in.More() {
			n.Content = append(n.Content, nextNode(in))
		}
		_, _ = in.Token() // the closing delimiter
		if token == '[' {
			n.Kind = yaml.SequenceNode
			if !slices.ContainsFunc(n.Content, needsOwnLine) {
				n.Style = yaml.FlowStyle
			}
		}
		return n
	default:
		return &yaml.Node{Kind: yaml.ScalarNode, Value: fmt.Sprint(token)}
	}
}

func needsOwnLine(n *yaml.Node) bool {
	const maxInline = 40
	return n.Kind != yaml.ScalarNode || n.Style == yaml.LiteralStyle || len(n.Value) > maxInline
}

var (
	plainString = regexp.MustCompile(`^(-{0,2}[A-Za-z/][\w./=-]*|(\d+(ms|s|m|h|[KMGT]iB))+)$`)
	yamlKeyword = regexp.MustCompile(`^(?i:y|n|yes|no|on|off|true|false|null)$`)
	scriptText  = regexp.MustCompile(`^[!-~][ -~\n]*$`)
)

// stringStyle quotes every string that some YAML version might read as another type.
func stringStyle(s string) yaml.Style {
	switch {
	case plainString.MatchString(s) && !yamlKeyword.MatchString(s):
		return 0
	case scriptText.MatchString(s) && strings.Contains(s, "\n"):
		return yaml.LiteralStyle
	case scriptText.MatchString(s) && strings.ContainsAny(s, `"\`):
		return yaml.SingleQuotedStyle
	}
	return yaml.DoubleQuotedStyle
}
