package deploycmd

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/supnode/supnode/cli/internal/compose"
	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/cli/internal/upload"
	"github.com/supnode/supnode/internal/bundle"
	"github.com/supnode/supnode/internal/manifest/yamlfile"
	"github.com/supnode/supnode/supervisor"
)

// manifest is a supervisor spec with its source file, so that errors can cite line and column.
type manifest struct {
	file *yamlfile.File
	dir  string        // base of relative paths
	self []fs.FileInfo // the file itself, unless it is a pipe
	// For a manifest embedded in a node config file: its path there.
	at string
	// part replaces the file's content if the manifest is embedded or its paths are resolved.
	part json.RawMessage
	// converted takes the place of file for a Compose project.
	converted *compose.Result
}

// supervisors returns the manifests in a node's config file.
func (m manifest) supervisors(file string) (all []manifest, err error) {
	var config struct{ Supervisors []json.RawMessage }
	if json.Unmarshal(m.file.JSON(), &config) != nil || len(config.Supervisors) == 0 {
		return nil, session.Usagef("%s has no `supervisors` section", file)
	}
	for i, part := range config.Supervisors {
		all = append(all, manifest{file: m.file, dir: m.dir, self: m.self, at: fmt.Sprintf("supervisors[%d]", i), part: part})
	}
	return all, nil
}

// readManifest reads YAML or JSON from a file, or from stdin for "-".
func (c *command) readManifest(name string) (manifest, error) {
	self := c.StatManifest(name)
	name, src, err := c.ReadManifest(name)
	if err != nil {
		return manifest{}, err
	}
	f, err := yamlfile.Parse(name, src)
	return manifest{file: f, dir: filepath.Dir(name), self: self}, err
}

// name returns the supervisor's name, or explains why the file is not a manifest.
func (m manifest) name(file string) (string, error) {
	var named map[string]json.RawMessage
	_ = json.Unmarshal(m.body(), &named) // only objects have names
	var name string
	kind := m.file.Kind()
	switch raw, there := named["name"]; {
	case there && json.Unmarshal(raw, &name) == nil && name != "":
		return name, nil
	case there && string(raw) != "null" && string(raw) != `""`:
		return "", yamlfile.Errors{m.file.Errorf("name", "name must be a string; put %s in quotes", raw)}
	case kind != "":
		return "", session.Usagef("%s is %s; a manifest must describe one supervisor, such as {name: pool, children: [...]}", file, kind)
	case named["supervisors"] != nil:
		return "", session.Usagef("%s has a `supervisors` section like a node config file; pass it with --config, or make each "+
			"entry a separate manifest", file)
	case named["node"] != nil:
		return "", session.Usagef("%s is a node config file; use it with `supnode start --config`", file)
	}
	return "", session.Usagef("%s: the manifest has no name", file)
}

func (m manifest) body() []byte {
	if m.part != nil {
		return m.part
	}
	return m.file.JSON()
}

func (m manifest) locate(fields []supervisor.FieldError) yamlfile.Errors {
	if m.converted != nil {
		return m.converted.Locate(fields)
	}
	return m.file.Locate(m.at, fields)
}

// resolved returns the manifest with its paths replaced by digests, and the bundles to upload.
func (m manifest) resolved() (_ manifest, sources []*bundle.Source, err error) {
	if m.part, sources, err = upload.Resolve(m.body(), m.dir, m.self...); err != nil {
		err = session.Usagef("%w", err)
	}
	return m, sources, err
}
