package compose

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/consts"
	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/tree"
	"github.com/compose-spec/compose-go/v2/types"

	"github.com/supnode/supnode/cli/internal/compose/library"
	"github.com/supnode/supnode/cli/internal/compose/localdir"
	"github.com/supnode/supnode/cli/internal/compose/proxylabels"
	"github.com/supnode/supnode/cli/internal/compose/source"
	"github.com/supnode/supnode/cli/internal/compose/vars"
	"github.com/supnode/supnode/cli/internal/compose/yamltree"
	"github.com/supnode/supnode/internal/manifest/yamlfile"
	"github.com/supnode/supnode/internal/textutil/textfile"
)

// File is a Compose file that the user has named.
type File struct {
	Name    string
	Content []byte
}

// Options select a project, like the flags of docker compose.
type Options struct {
	Files    []File // later ones override earlier ones
	Name     string
	EnvFiles []string // in place of .env
	Profiles []string
	Environ  []string
	Routes   proxylabels.Flags
	Accept   []string // further words for x-supnode.accept
}

type (
	sources = source.Files
	entry   = yamltree.Entry
)

// Project is a loaded Compose project.
type Project struct {
	*sources
	dir    string // the base of relative paths, as the user wrote it
	config *types.Project
	model  map[string]any // the same as YAML values, in which unknown keys show

	routes  proxylabels.Flags
	accept  []string
	pwd     string // the shell's
	isNamed bool   // a flag or a variable gives its name
	dotEnv  vars.DotEnv
	git     localdir.Git
}

// Dir returns the directory that the paths of the manifest are relative to.
func (p *Project) Dir() string { return p.dir }

// NamedAfterDirectory reports whether no flag, variable or file gives the project's name.
func (p *Project) NamedAfterDirectory() bool { return !p.isNamed && len(p.Find("name")) == 0 }

// Config returns the project as compose-go has loaded it. It must not be modified.
func (p *Project) Config() *types.Project { return p.config }

// Detect reports whether text is a Compose file rather than a manifest or a node's config file.
func Detect(text []byte) bool {
	text, _ = textfile.Text(text) // the parser of manifests explains an error
	docs := yamltree.Documents("", text)
	has := func(keys ...string) bool {
		return slices.ContainsFunc(keys, func(key string) bool { return len(docs[0].Children(key)) > 0 })
	}
	return len(docs) > 0 && has("services", "include", "jobs", "volumes", "networks", "secrets", "configs", extension) &&
		!has("children", "child_template", "node", "command", "image")
}

// Load reads, interpolates and merges the files of a project.
func Load(ctx context.Context, o Options) (*Project, error) {
	defer library.Silence()()
	p := &Project{dir: filepath.Dir(o.Files[0].Name), sources: source.New()}
	p.git, p.routes, p.accept = localdir.Git{}, o.Routes, o.Accept
	dir, err := filepath.Abs(p.dir)
	if err != nil {
		return nil, err
	}
	details := types.ConfigDetails{WorkingDir: dir, Environment: types.NewMapping(o.Environ)}
	p.pwd = details.Environment["PWD"]
	details.Environment["PWD"] = "." // so that $PWD/file is a file of the project, if that is accepted
	if p.dotEnv, err = vars.ReadDotEnv(p.dir, o.EnvFiles, details.Environment); err != nil {
		return nil, err
	}
	for _, f := range o.Files {
		if len(f.Content) > yamlfile.MaxSize {
			return nil, fmt.Errorf("%s is larger than %d bytes", f.Name, yamlfile.MaxSize)
		}
		text, err := textfile.Text(f.Content)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", f.Name, err)
		}
		details.ConfigFiles = append(details.ConfigFiles, types.ConfigFile{Filename: f.Name, Content: text})
	}
	err = p.load(ctx, o, details)
	for _, f := range details.ConfigFiles { // after the load, which has interpolated the paths of includes
		p.Add(yamltree.Documents(f.Filename, f.Content))
	}
	if err != nil {
		return nil, p.explain(err)
	}
	return p, nil
}

func (p *Project) load(ctx context.Context, o Options, details types.ConfigDetails) (err error) {
	defer func() { // compose-go asserts the types of some values before it has validated them
		if r := recover(); r != nil {
			err = fmt.Errorf("a value has the wrong type (%v)", r)
		}
	}()
	env := details.Environment
	name := cmp.Or(o.Name, env[consts.ComposeProjectName])
	p.isNamed = name != ""
	var used *loader.Options
	p.model, err = loader.LoadModelWithContext(ctx, details, func(l *loader.Options) {
		l.SetProjectName(cmp.Or(name, loader.NormalizeProjectName(filepath.Base(details.WorkingDir))), name != "")
		l.Interpolate.Substitute = p.Uses.Substitute
		l.Interpolate.TypeCastMapping = maps.Clone(l.Interpolate.TypeCastMapping)
		l.Interpolate.TypeCastMapping[tree.NewPath("services", tree.PathMatchAll, "ports", tree.PathMatchList)] = yamltree.BracketIPv6
		l.ResolvePaths = false // a relative path is the client's, and an absolute one the node's
		l.SkipResolveEnvironment, l.SkipResolveLabels = true, true
		if l.Profiles = o.Profiles; len(o.Profiles) == 0 {
			l.Profiles = strings.FieldsFunc(env[consts.ComposeProfiles], func(r rune) bool { return r == ',' || r == ' ' })
		}
		used = l
	})
	if err == nil {
		library.DeclareVolumes(p.model)
		p.config, err = loader.ModelToProject(yamltree.Clone(p.model).(map[string]any), used, details)
	}
	return err
}

// explain adds a position to an error of compose-go. Unset variables come first, as the likely cause.
func (p *Project) explain(err error) error {
	c := &converter{Project: p, warned: map[string]bool{}}
	for _, doc := range p.Docs {
		c.checkUnset(doc.Scalars())
	}
	if len(c.refusals) == 0 {
		path, message := library.Explain(err)
		c.refuse(p.At(path...), "%s", message)
	}
	return c.refusals.Sorted()
}
