package compose

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/supnode/supnode/cli/internal/compose/cause"
	"github.com/supnode/supnode/cli/internal/compose/classify"
	"github.com/supnode/supnode/cli/internal/compose/keys"
	"github.com/supnode/supnode/cli/internal/compose/library"
	"github.com/supnode/supnode/cli/internal/compose/proxylabels"
	"github.com/supnode/supnode/cli/internal/compose/yamltree"
	"github.com/supnode/supnode/internal/bundle"
	"github.com/supnode/supnode/internal/manifest/yamlfile"
	sup "github.com/supnode/supnode/supervisor"
)

// Known is what an apply has learned from the cluster. The zero value gives a manifest for reading.
type Known struct {
	Built   map[sup.ChildID]sup.Image // the archives of the services that are built
	Images  []sup.ResolvedImage
	Secrets map[string]string // the stored names, by their keys in Result.Secrets
	Volumes []sup.ChildID     // those of the project that exist
	// NewVolumes makes every writable directory a volume, even if Git tracks it, unless Uploads has its mount.
	NewVolumes bool
	Uploads    map[string][]string // the targets of the uploads in the deployed manifest, by service
	// Legacy selects the conversion of cluster version 5, so that the services of an older project do not change.
	// The field compose of x-supnode overrides it.
	Legacy       bool
	OmitInactive bool // leave out the services of inactive profiles
	// Version12 selects the conversion of release 0.13, which writes no escapes. Version11 also leaves out the
	// fields that need cluster version 12.
	Version12, Version11 bool
	Origin               *sup.Origin
}

// Result is a converted project.
type Result struct {
	Name     string
	Manifest json.RawMessage // its local paths are relative to Project.Dir
	Warnings []string
	Advice   []string                   // the warnings that do not fail validate --strict, because an earlier release had none
	Notes    []string                   // only for an apply
	Secrets  map[string]sup.SecretValue // by the names that the manifest has unless Known replaces them
	Builds   []*Build
	Bundles  []*bundle.Source // those that the manifest names by digest
	Volumes  []ExpectedVolume
	Checks   map[sup.ChildID]Check // of the services whose health checks are awaited
	Inactive []sup.ChildID         // the services of inactive profiles that the manifest declares
	// Unresolved lists the images whose volumes and health checks are not in Known.
	Unresolved []sup.Image
	Causes     []cause.Cause
	Variables  map[string]string // of .env and the shell
	// Unconfirmed has the open routes that only labels ask for. The proxy's own files may have protected them.
	Unconfirmed proxylabels.Flags

	services []*service // in the order of the manifest
	sources  *sources
}

// Check is a health check that a start waits for.
type Check struct {
	Command        []string
	UnhealthyAfter time.Duration // when Compose would report the service as unhealthy
}

// converter holds the state of one conversion.
type converter struct {
	*Project
	Result
	known    Known
	byName   map[string]*service
	exposed  []string          // variables whose values are in the manifest
	runOnce  []string          // the services that do not restart although their files do not say so
	origins  map[string]string // what each volume was named after
	refusals yamlfile.Errors
	warned   map[string]bool
	unfit    map[string]error // why directories that Git tracks cannot be uploaded

	mergesNetworks bool // the project accepts one network for all services, as release 0.13 demanded
	isSeparated    bool // two services share no network
}

// Convert returns the manifest of the project. Its error is a yamlfile.Errors with all refusals, and the result
// then has only Causes and Volumes.
func (p *Project) Convert(known Known) (*Result, error) {
	defer library.Silence()()
	// A directory that cannot be uploaded is converted again as a volume, which the cluster may have.
	unfit := map[string]error{}
	for {
		before := len(unfit)
		if r, err := p.convert(known, unfit); len(unfit) == before {
			return r, err
		}
	}
}

func (p *Project) convert(known Known, unfit map[string]error) (*Result, error) {
	c := &converter{
		Project: p, known: known, unfit: unfit, byName: map[string]*service{},
		origins: map[string]string{}, warned: map[string]bool{},
	}
	c.Result = Result{Name: p.config.Name, Variables: p.config.Environment,
		Secrets: map[string]sup.SecretValue{}, Checks: map[sup.ChildID]Check{}, sources: p.sources, Unconfirmed: proxylabels.Flags{}}
	if current, chosen := withoutAccept(p.model[extension])["compose"].(bool); chosen {
		c.known.Legacy = !current
	} else if known.Legacy {
		c.Notes = append(c.Notes, "the project keeps the rules of cluster version 5 for starts, retries, health checks and file modes; "+
			"at version 6, add x-supnode: {compose: true} to follow Docker's, which restarts some services once")
	}
	c.collectServices()
	c.checkProject()
	c.checkNetworks()
	var children []object
	for _, s := range c.services {
		children = append(children, s.convert())
	}
	c.checkExternalNetworks()
	if len(c.refusals) > 0 {
		return &Result{Causes: c.Causes, Volumes: c.Volumes}, c.refusals.Sorted()
	}
	if len(c.runOnce) > 0 {
		c.Notes = append(c.Notes, fmt.Sprintf("these services have no restart policy, so they stay down once they exit, as under Docker: %s; "+
			"to keep one running, add restart: unless-stopped", strings.Join(c.runOnce, ", ")))
	}
	if !known.OmitInactive {
		children = append(children, c.convertInactive()...)
	}
	if slices.Sort(c.exposed); len(c.exposed) > 0 {
		c.Warnings = append(c.Warnings,
			"the values of these variables are stored unencrypted in the manifest: "+strings.Join(c.exposed, ", "))
	}
	manifest := object{{"name", c.Name}, {"selector", "spread"}, {"restart_intensity", object{{"exceeded", sup.ExceededWait}}}}
	manifest.set("compose", !c.known.Legacy)
	if o := known.Origin; o != nil && known.Version12 {
		known.Origin = &sup.Origin{Repository: o.Repository, Directory: o.Directory, NamedAfterDirectory: o.NamedAfterDirectory}
	}
	if !known.Version11 {
		manifest.set("origin", known.Origin)
	}
	if c.origins[hostPathsVolume] == hostPathsOrigin && !c.known.Legacy {
		manifest.put("backups", object{{hostPathsVolume, object{{"method", sup.BackupOff}}}})
	}
	manifest.merge(withoutAccept(p.model[extension]))
	manifest.put("children", children)
	var err error
	if c.Manifest, err = json.Marshal(manifest); err != nil {
		return nil, yamlfile.Errors{p.At().Error(err.Error())}
	}
	return &c.Result, nil
}

// convertInactive declares the services of inactive profiles with count 0, so that run --from finds them. It
// leaves out a service that would make the apply fail or build another image.
func (c *converter) convertInactive() (children []object) {
	for _, name := range sortedKeys(c.config.DisabledServices) {
		trial := *c
		trial.Secrets, trial.origins = maps.Clone(c.Secrets), maps.Clone(c.origins)
		s := trial.newService("services", c.config.DisabledServices[name])
		s.inactive, s.config.Ports, s.config.Scale = true, nil, new(0)
		trial.services = append(slices.Clip(c.services), s)
		child := slices.DeleteFunc(s.convert(), func(f field) bool {
			return slices.Contains([]string{"after", "aliases", "names", "per_node", "publish", "route", "schedule"}, f.name)
		})
		child.put("count", 0)
		var why string
		switch {
		case len(trial.refusals) > 0:
			why = trial.refusals[0].Message
		case len(trial.Volumes) > len(c.Volumes):
			why = trial.Volumes[len(c.Volumes)].Missing.Message
		case len(trial.Builds) > len(c.Builds):
			why = "no active service builds its image"
		default:
			c.Secrets, c.origins, c.exposed, c.Bundles = trial.Secrets, trial.origins, trial.exposed, trial.Bundles
			c.Inactive, children = append(c.Inactive, sup.ChildID(name)), append(children, child)
			continue
		}
		c.Notes = append(c.Notes, fmt.Sprintf("run --from cannot use the inactive service %s: %s", name, why))
	}
	return children
}

// checkProject checks the top-level keys. Those of a volume, network or file are checked when a service uses it.
func (c *converter) checkProject() {
	for _, key := range []string{"name", "include", extension} {
		c.checkUnset(c.Scalars(key))
	}
	c.checkReferences(c.At(), slices.Concat(c.dotEnv.Unset["COMPOSE_PROJECT_NAME"], c.dotEnv.Unset["COMPOSE_PROFILES"]))
	if found := c.Find("version"); len(found) > 0 {
		c.warn(found[0], "version is ignored: %s", keys.Rules["version"].Reason)
	}
	if !classify.IsDefault(c.model["models"]) {
		c.refuse(c.At("models"), "models is not supported: %s", keys.Rules["models"].Reason)
	}
	if len(c.services) == 0 { // applying it would remove every service
		c.refuse(c.At("services"), "the project has no active service; add one, or select a profile with --profile")
	}
	for _, name := range sortedKeys(c.routes) {
		if c.byName[name] == nil {
			c.refuse(c.At("services"), "--route names %.140q, which is no active service", name)
		}
	}
	c.checkExtension(c.model[extension], []string{extension}, "name", "children", "child_template", "strategy", "origin")
	c.warnOfOverride()
}

// checkExtension refuses an x-supnode that is not a mapping or sets one of the reserved fields.
func (c *converter) checkExtension(value any, path []string, reserved ...string) {
	fields, ok := value.(map[string]any)
	if !ok && value != nil {
		c.refuse(c.At(path...), "%s must be a mapping of manifest fields", extension)
	}
	if _, ok := fields["accept"].([]any); !ok && fields["accept"] != nil {
		c.refuse(c.At(append(path, "accept")...), "accept must be a list of the words that refusals name")
	}
	for _, name := range reserved {
		if _, set := fields[name]; set {
			c.refuse(c.At(append(path, name)...), "%s cannot set %s, which follows from the Compose file", extension, name)
		}
	}
}

// warnOfOverride names a file that docker compose would have read by itself.
func (c *converter) warnOfOverride() {
	for _, suffix := range []string{
		"compose.override.yaml", "compose.override.yml", "docker-compose.override.yaml", "docker-compose.override.yml",
	} {
		file := filepath.Join(c.dir, suffix)
		if _, err := os.Stat(file); err == nil && !slices.ContainsFunc(c.Docs, func(doc entry) bool {
			return filepath.Clean(doc.File) == file
		}) {
			c.Warnings = append(c.Warnings, file+" is not read; to use it, name it after this file")
		}
	}
}

// declared checks the top-level declaration of a volume, network, secret or config that a service uses.
func (s *service) declared(section, name string) {
	all, _ := s.model[section].(map[string]any)
	s.checkKeys(all[name], section+".*", []string{section, name})
	s.checkUnset(s.Scalars(section, name))
}

func withoutAccept(value any) map[string]any {
	fields, _ := yamltree.Clone(value).(map[string]any)
	if fields == nil {
		fields = map[string]any{}
	}
	delete(fields, "accept")
	return fields
}

// accepted reports whether an x-supnode waives a refusal.
func accepted(value any, word string) bool {
	fields, _ := value.(map[string]any)
	list, _ := fields["accept"].([]any)
	return slices.ContainsFunc(list, func(item any) bool { return item == word })
}

func (p *Project) projectAccepts(word string) bool {
	return slices.Contains(p.accept, word) || accepted(p.model[extension], word)
}

func (c *converter) refuse(at entry, format string, args ...any) {
	e := at.Error(fmt.Sprintf(format, args...))
	if !slices.ContainsFunc(c.refusals, func(other *yamlfile.Error) bool { return *other == *e }) {
		c.refusals = append(c.refusals, e)
	}
}

// refuseOnce is refuse for a cause that has one remedy, however many places it affects.
func (c *converter) refuseOnce(at entry, format string, args ...any) {
	e := at.Error(fmt.Sprintf(format, args...))
	if !slices.ContainsFunc(c.refusals, func(other *yamlfile.Error) bool { return other.File == e.File && other.Message == e.Message }) {
		c.refusals = append(c.refusals, e)
	}
}

// warn adds a warning, at the first place to which it applies.
func (c *converter) warn(at entry, format string, args ...any) {
	e := at.Error(fmt.Sprintf(format, args...))
	if !c.warned[e.Message] {
		c.warned[e.Message] = true
		place := fmt.Sprint("line ", e.Line)
		if len(c.Docs) > 1 || e.File != c.Docs[0].File {
			place += " of " + e.File
		}
		c.Warnings = append(c.Warnings, place+": "+e.Message)
	}
}

// advise is like warn, and also lists the warning in Advice.
func (c *converter) advise(at entry, format string, args ...any) {
	before := len(c.Warnings)
	c.warn(at, format, args...)
	c.Advice = append(c.Advice, c.Warnings[before:]...)
}

// local returns the path on this machine of a path in the project.
func (c *converter) local(path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(c.dir, path)
}

var childField = regexp.MustCompile(`^children\[(\d+)\]\.?(?:args\[0\]\.)?(\w*)`)

// Locate returns the places in the Compose files that errors in the manifest come from.
func (r *Result) Locate(fields []sup.FieldError) (located yamlfile.Errors) {
	for _, e := range fields {
		name, _, _ := strings.Cut(e.Location, ".")
		at, prefix := r.sources.At(extension, name), e.Location
		if m := childField.FindStringSubmatch(e.Location); m != nil {
			i, _ := strconv.Atoi(m[1])
			s := r.services[min(i, len(r.services)-1)]
			var key string
			at, key = s.sourceOf(m[2])
			prefix = s.Name + ": " + key
		}
		located = append(located, at.Error(prefix+": "+e.Message))
	}
	return located.Sorted()
}

// sourceOf returns the place and the name of the key from which a field of the service's child comes.
func (s *service) sourceOf(field string) (at entry, key string) {
	if found := s.Find(s.path(extension, field)...); len(found) > 0 {
		return found[0], field
	}
	for _, key := range append(keys.OfField[field], field) {
		if found := s.Find(s.path(key)...); len(found) > 0 {
			return found[0], key
		}
	}
	return s.place(), cmp.Or(field, "service")
}

func sortedKeys[M ~map[string]V, V any](m M) []string { return slices.Sorted(maps.Keys(m)) }
