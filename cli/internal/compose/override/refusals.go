package override

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/supnode/supnode/supervisor"
)

// refusedHostPath matches the reasons that nodes of all releases give for a host path. They have no error code.
var refusedHostPath = regexp.MustCompile(`volume /.* (does not exist|is not allowed) on this node`)

// RefusesHostPath reports whether any reason in a refusal is about a host path.
func RefusesHostPath(refusal string) bool { return refusedHostPath.MatchString(refusal) }

// nodeReason matches the beginning of each reason in a refusal, which names its nodes.
var nodeReason = regexp.MustCompile(`; (each of [^:;]+ reports|[\w.-]+): `)

// AllNodesRefusePath reports whether each reason in a refusal is about a host path. A node with another
// objection may allow the path.
func AllNodesRefusePath(refusal string) bool {
	isOther := func(reason string) bool { return !refusedHostPath.MatchString(reason) }
	return !slices.ContainsFunc(nodeReason.Split(refusal, -1), isOther)
}

// WithOneHostPath removes all host paths from the manifest of a project, except for one of one service. It
// also replaces each tag by an image that the refused dry run has pulled, so that no node asks the registry again.
func WithOneHostPath(body []byte, pulled []supervisor.ResolvedImage, service, source string) ([]byte, error) {
	pins := map[string]supervisor.Image{}
	for _, resolved := range pulled {
		tag, _, _ := strings.Cut(string(resolved.Image), "@")
		pins[tag] = resolved.Image
	}
	var spec map[string]any
	if err := json.Unmarshal(body, &spec); err != nil {
		return nil, err
	}
	children, _ := spec["children"].([]any)
	for _, item := range children {
		child, _ := item.(map[string]any)
		if pinned, ok := pins[fmt.Sprint(child["image"])]; ok {
			child["image"] = pinned
		}
		if mounts, ok := child["volumes"].([]any); ok {
			child["volumes"] = slices.DeleteFunc(mounts, func(mount any) bool {
				path := supervisor.ParseMount(fmt.Sprint(mount)).HostPath
				return strings.HasPrefix(path, "/") && (child["id"] != service || path != source)
			})
		}
	}
	return json.Marshal(spec)
}
