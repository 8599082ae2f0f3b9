package cluster

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// Configure merges YAML settings into a config file. Mappings are merged key by key, null removes a
// key, and any other value replaces the old one. Several documents are merged in order.
func Configure(file, settings string) error {
	old, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	text, err := merge(string(old), settings)
	if err != nil {
		return err
	}
	return os.WriteFile(file, []byte(text), 0o600)
}

// Configure merges settings into the node's config file, like the function Configure. They also
// apply after Join and Replace, which write the file again.
func (n *Node) Configure(settings string) error {
	n.settings = append(n.settings, settings)
	return Configure(n.File, settings)
}

func merge(config, settings string) (string, error) {
	if settings == "" {
		return config, nil
	}
	var into yaml.Node
	if err := yaml.Unmarshal([]byte(config), &into); err != nil {
		return "", err
	}
	for documents := yaml.NewDecoder(strings.NewReader(settings)); ; {
		var from yaml.Node
		err := documents.Decode(&from)
		switch {
		case errors.Is(err, io.EOF):
			text, err := yaml.Marshal(&into)
			return string(text), err
		case err != nil:
			return "", fmt.Errorf("settings %q: %w", settings, err)
		case from.Content[0].Kind == yaml.MappingNode:
			mergeMapping(into.Content[0], from.Content[0])
		case !isNull(from.Content[0]):
			return "", fmt.Errorf("settings %q are not a mapping", settings)
		}
	}
}

func mergeMapping(into, from *yaml.Node) {
	for pair := range slices.Chunk(from.Content, 2) {
		key, value := pair[0], pair[1]
		i := 0
		for i < len(into.Content) && into.Content[i].Value != key.Value {
			i += 2
		}
		if i == len(into.Content) {
			into.Content = append(into.Content, key, value)
		}
		switch old := into.Content[i+1]; {
		case isNull(value):
			into.Content = slices.Delete(into.Content, i, i+2)
		case old != value && old.Kind == yaml.MappingNode && value.Kind == yaml.MappingNode:
			mergeMapping(old, value)
		default:
			into.Content[i+1] = value
		}
	}
}

func isNull(n *yaml.Node) bool { return n.ShortTag() == "!!null" }
