package deploycmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/supnode/supnode/cli/internal/compose/override"
	"github.com/supnode/supnode/internal/yamlfile"
	"github.com/supnode/supnode/supervisor"
)

// refusedHostPath matches the reasons that nodes of all releases give for a host path. They have no error code.
var refusedHostPath = regexp.MustCompile(`volume /.* (does not exist|is not allowed) on this node`)

// withOverride adds an override file to an error of f, if f is a Compose project and such a file helps.
func (c *command) withOverride(ctx context.Context, f *applied, err error) error {
	pathsRefused := refusedHostPath.MatchString(f.Refused)
	if f.project == nil || !pathsRefused && !errors.As(err, new(yamlfile.Errors)) {
		return err
	}
	refused := override.NoPaths
	if pathsRefused {
		refused = c.probeHostPaths(ctx, f)
	}
	if text := override.Propose(ctx, f.project.options, f.project.known, refused); text != "" {
		return fmt.Errorf("%w\n\n%s", err, strings.TrimSuffix(text, "\n"))
	}
	return err
}

// probeHostPaths asks the cluster about each host path separately. A refusal names only one service and
// each node's first objection, so it shows neither all refused paths nor whether all nodes refuse one.
func (c *command) probeHostPaths(ctx context.Context, f *applied) override.RefusedPaths {
	answers := map[[2]string]bool{}
	return func(service, source string) bool {
		key := [2]string{service, source}
		if _, asked := answers[key]; !asked {
			refusal, err := c.tryHostPath(ctx, *f, service, source)
			answers[key] = err == nil && allNodesRefusePath(refusal) // in doubt, the path stays
		}
		return answers[key]
	}
}

// nodeReason matches the beginning of each reason in a refusal, which names its nodes.
var nodeReason = regexp.MustCompile(`; (each of [^:;]+ reports|[\w.-]+): `)

// allNodesRefusePath reports whether each reason in a refusal is about a host path. A node with another
// objection may allow the path.
func allNodesRefusePath(refusal string) bool {
	isOther := func(reason string) bool { return !refusedHostPath.MatchString(reason) }
	return !slices.ContainsFunc(nodeReason.Split(refusal, -1), isOther)
}

// tryHostPath returns the refusal of a dry run in which the project has only one of its host paths.
func (c *command) tryHostPath(ctx context.Context, trial applied, service, source string) (refusal string, err error) {
	cl, err := c.HTTP()
	if err != nil {
		return "", err
	}
	trial.manifest.part, err = withOneHostPath(trial.manifest.body(), trial.Images, service, source)
	if err != nil {
		return "", err
	}
	trial.allowDataLoss, trial.pull = true, false // the missing mounts must not cause a refusal of their own
	err = trial.ask(ctx, cl, true)
	return trial.Refused, err
}

// withOneHostPath removes all host paths from the manifest of a project, except for one of one service. It
// also replaces each tag by an image that the refused dry run has pulled, so that no node asks the registry again.
func withOneHostPath(body []byte, pulled []supervisor.ResolvedImage, service, source string) ([]byte, error) {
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
