package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/compose-spec/compose-go/v2/consts"
	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/tree"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/sirupsen/logrus"

	"github.com/supnode/supnode/cli/internal/compose/localdir"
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
}

// Project is a loaded Compose project.
type Project struct {
	*sources
	dir    string // the base of relative paths, as the user wrote it
	config *types.Project
	model  map[string]any // the same as YAML values, in which unknown keys show

	runInDir  bool     // the shell's $PWD is dir
	isNamed   bool     // a flag or a variable gives its name
	envFiles  []string // .env, or the files in its place
	envAdvice string   // how to create .env, if the project has only a sample
	git       localdir.Git
}

// Dir returns the directory that the paths of the manifest are relative to.
func (p *Project) Dir() string { return p.dir }

// NamedAfterDirectory reports whether no flag, variable or file gives the project's name.
func (p *Project) NamedAfterDirectory() bool { return !p.isNamed && len(p.find("name")) == 0 }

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
	defer silenceLibrary()()
	p := &Project{
		dir: filepath.Dir(o.Files[0].Name), sources: &sources{
			uses: vars.Uses{}, opened: map[string][]entry{}, bases: map[string]string{},
		},
	}
	p.git = localdir.Git{}
	dir, err := filepath.Abs(p.dir)
	if err != nil {
		return nil, err
	}
	details := types.ConfigDetails{WorkingDir: dir, Environment: types.NewMapping(o.Environ)}
	p.runInDir = details.Environment["PWD"] == dir
	details.Environment["PWD"] = "." // so that $PWD/file is a file of the project, if that is accepted
	if err := p.readDotEnv(o.EnvFiles, details.Environment); err != nil {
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
		p.add(yamltree.Documents(f.Filename, f.Content))
	}
	if err != nil {
		return nil, p.explain(err)
	}
	return p, nil
}

// silenceLibrary keeps compose-go from logging until the result is called. Convert reports the same findings.
func silenceLibrary() (restore func()) {
	loggerMu.Lock()
	before := logrus.StandardLogger().Out
	logrus.SetOutput(io.Discard)
	return func() {
		logrus.SetOutput(before)
		loggerMu.Unlock()
	}
}

var loggerMu sync.Mutex

// readDotEnv adds the variables of the given files, or of .env, that env does not have.
func (p *Project) readDotEnv(files []string, env types.Mapping) error {
	if len(files) == 0 {
		files = strings.FieldsFunc(env["COMPOSE_ENV_FILES"], func(r rune) bool { return r == ',' })
	}
	standard := filepath.Join(p.dir, ".env")
	if info, err := os.Stat(standard); len(files) == 0 && !errors.Is(err, fs.ErrNotExist) && (err != nil || !info.IsDir()) {
		files = []string{standard}
	}
	p.envFiles = files
	if len(files) == 0 {
		p.envAdvice = vars.SampleAdvice(standard)
	}
	all := types.Mapping{}
	for _, file := range files {
		values, err := vars.Read(file, "", env, all)
		if err != nil {
			return err
		}
		maps.Copy(all, values)
	}
	env.Merge(all)
	return nil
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
		l.Interpolate.Substitute = p.uses.Substitute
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
		p.declareVolumes()
		p.config, err = loader.ModelToProject(yamltree.Clone(p.model).(map[string]any), used, details)
	}
	return err
}

// declareVolumes adds the missing declarations of named volumes, which files for hosting panels omit.
func (p *Project) declareVolumes() {
	declared := map[string]any{}
	services, _ := p.model["services"].(map[string]any)
	for _, s := range services {
		mounts, _ := s.(map[string]any)["volumes"].([]any)
		for _, m := range mounts {
			if name, _ := m.(map[string]any)["source"].(string); name != "" && m.(map[string]any)["type"] == types.VolumeTypeVolume {
				declared[name] = map[string]any{}
			}
		}
	}
	written, _ := p.model["volumes"].(map[string]any)
	maps.Copy(declared, written)
	p.model["volumes"] = declared
}

// The errors of compose-go have no positions, but most name a path, a service or a key.
var (
	pathInError    = regexp.MustCompile(`\b(services|jobs|volumes|networks|secrets|configs)(\.[\w-]+|\[[\w-]+\])+`)
	serviceInError = regexp.MustCompile(`service "([^"]+)"`)
	keyInError     = regexp.MustCompile(`additional properties '([^']+)'`)
	errorPrefix    = regexp.MustCompile(`^validating .*?: |: invalid compose project$`)
	wordInPath     = regexp.MustCompile(`[\w-]+`)
)

// explain adds a position to an error of compose-go. Unset variables come first, as the likely cause.
func (p *Project) explain(err error) error {
	c := &converter{Project: p, warned: map[string]bool{}}
	for _, doc := range p.docs {
		c.checkUnset(doc.Scalars())
	}
	path := wordInPath.FindAllString(pathInError.FindString(err.Error()), -1)
	if m := serviceInError.FindStringSubmatch(err.Error()); m != nil && path == nil {
		path = []string{"services", m[1]}
	}
	if m := keyInError.FindStringSubmatch(err.Error()); m != nil {
		path = append(path, m[1])
	}
	if len(c.refusals) == 0 {
		c.refuse(p.at(path...), "%s", strings.Replace(errorPrefix.ReplaceAllString(err.Error(), ""),
			" false schema", " is not a key of the Compose specification", 1))
	}
	return c.refusals.Sorted()
}
