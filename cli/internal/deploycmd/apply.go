package deploycmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/compose/masks"
	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/cli/internal/eventline"
	"github.com/supnode/supnode/cli/internal/rollout"
	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/cli/internal/upload"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/api/reqctx"
	"github.com/supnode/supnode/internal/bundle"
	"github.com/supnode/supnode/internal/manifest/warning"
	"github.com/supnode/supnode/internal/manifest/yamlfile"
	"github.com/supnode/supnode/supervisor"
)

// applied is the result of applying one manifest, as printed by -o json.
type applied struct {
	Supervisor   string                     `json:"supervisor"`
	File         string                     `json:"file"`
	Changes      changeList                 `json:"changes"`
	Refused      string                     `json:"refused,omitempty"`
	Warnings     []string                   `json:"warnings,omitempty"`
	WarningKinds []string                   `json:"warning_kinds,omitempty"`
	ETag         string                     `json:"etag,omitempty"`
	Schedules    []schedulePreview          `json:"schedules,omitempty"`
	Images       []supervisor.ResolvedImage `json:"images,omitempty"`  // in a dry run
	Uploads      []string                   `json:"uploads,omitempty"` // in a dry run

	Variables map[supervisor.ChildID][]string `json:"changed_variables,omitempty"` // of a Compose project

	manifest      manifest
	project       *project // nil unless the manifest is made from Compose files
	ifMatch       string
	sources       []*bundle.Source
	buildDirs     []string // temporary; they hold the archives of built images
	force         bool
	keepImages    bool
	pull          bool
	newVolumes    bool
	allowDataLoss bool
	overrides     []supervisor.ImageOverride // from --image
	fallback      *rollout.Fallback          // from --rollback
}

// changeList also keeps the node's JSON, which can have fields that this program does not know.
type changeList struct {
	json.RawMessage
	list []supervisor.Change
}

func (l *changeList) UnmarshalJSON(text []byte) error {
	l.RawMessage = slices.Clone(text)
	return json.Unmarshal(text, &l.list)
}

var etagSyntax = regexp.MustCompile(`^"?\d+\.\d+"?$`)

func (c *command) apply() *cobra.Command {
	var dryRun, force, keepImages, newVolumes, allowDataLoss, pull, build bool
	var watch time.Duration
	var config, ifMatch string
	var images []string
	var rollback rollbackFlags
	cmd := &cobra.Command{
		Use:   "apply FILE…",
		Short: "Create or update supervisors from manifests or Compose files",
		Long: "Create or update supervisors from YAML or JSON manifests (- reads stdin). New children are\n" +
			"started, changed children are restarted, and children missing from the manifest are stopped\n" +
			"and removed. Their checkpoints are retained. The manifest's order becomes the start order.\n\n" +
			"Independent children are replaced a quarter at a time, or as their update block says. If a\n" +
			"replacement fails, it reverts to its previous spec and the rollout stops. Interrupting the\n" +
			"command does not stop the rollout; sup cancel does.\n\n" +
			"A file may hold several manifests separated by ---. All differences are shown before\n" +
			"anything changes; the manifests are then applied in order.\n\n" +
			"A child with a named volume keeps its image until its tag changes or you pass --pull.\n\n" +
			"Compose files are merged into one supervisor, except whole projects in separate directories.\n" +
			"Services keep their images until --pull or --build.",
		Example: "  supnode apply --dry-run pool.yaml\n  supnode apply pool.yaml jobs.yaml\n  supnode apply --config n1.yaml\n  supnode apply --build compose.yaml",
		Args:    manifestFiles(&config),
		RunE: func(cmd *cobra.Command, args []string) error {
			c.deployed = func(name string, services []string) (bool, error) {
				return c.isDeployed(cmd.Context(), supervisor.Name(name), services)
			}
			files, err := c.readAll(cmd.Context(), args, config)
			if err != nil {
				return err
			}
			for _, image := range images {
				if err := setImage(files, image); err != nil {
					return err
				}
			}
			if cmd.Flags().Changed("if-match") {
				if len(files) != 1 || !etagSyntax.MatchString(ifMatch) {
					return session.Usagef("--if-match requires an etag, such as 1.42, and exactly one manifest")
				}
				files[0].ifMatch = ifMatch
			}
			fallback, err := rollback.fallback(cmd, watch)
			if err != nil {
				return err
			}
			for i := range files {
				files[i].fallback = fallback
				files[i].keepImages, files[i].newVolumes = keepImages, newVolumes
				files[i].pull, files[i].allowDataLoss = pull, allowDataLoss
				if p := files[i].project; p != nil {
					files[i].keepImages, p.rebuild = !pull, build
				}
			}
			return c.applyAll(cmd.Context(), files, dryRun, force, watch)
		},
	}
	rollout.AddWatchFlag(cmd, &watch)
	addForceFlag(cmd, &force)
	addDataLossFlag(cmd, &allowDataLoss)
	rollback.add(cmd)
	cmd.Flags().StringVar(&config, "config", "", "also apply the supervisors in this node config file")
	_ = cmd.MarkFlagFilename("config", "yaml", "yml")
	cmd.Flags().StringArrayVar(&images, "image", nil,
		"use this `REPOSITORY:TAG` for every child with an image from that repository, until the file names another tag; repeatable")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show the differences without applying them")
	cmd.Flags().BoolVar(&keepImages, "keep-images", false,
		"keep the recorded digests of unchanged image tags instead of asking the registry")
	cmd.Flags().BoolVar(&pull, "pull", false,
		"ask the registry for the current digests of all image tags, also of children with a volume and of Compose services")
	cmd.Flags().BoolVar(&build, "build", false, "build a Compose project's images again")
	cmd.MarkFlagsMutuallyExclusive("pull", "keep-images")
	c.addComposeFlags(cmd)
	c.origin.AddFlags(cmd)
	cmd.Flags().BoolVar(&newVolumes, "new-volumes", false, "allow a new, empty volume to replace an existing mount")
	cmd.Flags().StringVar(&ifMatch, "if-match", "", "fail if the supervisor was edited after --dry-run or sup export printed this `etag`")
	c.AddClientFlags(cmd)
	return cmd
}

func addDataLossFlag(cmd *cobra.Command, allow *bool) {
	cmd.Flags().BoolVar(allow, "allow-data-loss", false,
		"proceed even if a child would lose sight of its data, or share it with a second copy of its program")
}

// manifestFiles requires at least one file, unless the flag --config is set.
func manifestFiles(config *string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 && *config == "" {
			return session.Takes("FILE")(cmd, args)
		}
		return nil
	}
}

// applyAll previews all files and then, unless it is a dry run, applies them in order.
func (c *command) applyAll(ctx context.Context, files []applied, dryRun, force bool, watch time.Duration) error {
	cl, err := c.HTTP()
	if err != nil {
		return err
	}
	for i := range files {
		defer files[i].removeBuilds()
		if err := c.preview(ctx, cl, &files[i], dryRun); err != nil {
			return c.withOverride(ctx, &files[i], err)
		}
		if dryRun && files[i].Refused == "" {
			files[i].Refused = strings.Join(files[i].unfitUploads(), "; ")
		}
		c.warn(&files[i], nil)
		c.noteKeptImages(&files[i])
	}
	if !c.JSON() {
		if err := c.printChanges(files, dryRun); err != nil {
			return err
		}
	}
	if err := c.refusals(ctx, files); dryRun {
		for i := range files {
			err = errors.Join(err, c.printUploads(ctx, &files[i]), files[i].confirmRoutes(ctx, c.Session, true))
		}
		if !c.JSON() {
			c.printPreviews(files)
		}
		if len(files) == 1 && files[0].ETag != "" && !c.JSON() {
			fmt.Fprintln(c.Err, "etag:", files[0].ETag)
		}
		return errors.Join(c.reportResults(files), err)
	} else if err != nil {
		return err
	}
	for _, f := range files {
		if err := f.confirmRoutes(ctx, c.Session, false); err != nil {
			return err
		}
	}
	for i, f := range files {
		if err := upload.Bundles(ctx, c.Session, f.sources); err != nil {
			return err
		}
		if f.project != nil {
			c.Hide(masks.Renamed(f.project.Result))
			if err := c.resolveSecrets(ctx, cl, &files[i], false); err != nil {
				return err
			}
		}
	}
	var unjudged []*rollout.Deploy
	for i := range files {
		deploy := &rollout.Deploy{Supervisor: supervisor.Name(files[i].Supervisor), IsApply: true}
		deploy.Plan(ctx, c.Session, files[i].Changes.list)
		fallback, err := files[i].prepareFallback(ctx, c.Session, deploy)
		if err != nil {
			return c.stoppedAt(files, i, err)
		}
		files[i].force = force
		err = c.deploy(ctx, cl, &files[i], deploy)
		if fallback != nil {
			err = fallback.Conclude(ctx, c.Session, err)
		} else {
			unjudged = append(unjudged, deploy)
		}
		if err != nil {
			return c.stoppedAt(files, i, err)
		}
	}
	if err := c.reportResults(files); err != nil {
		return err
	}
	return rollout.Judge(ctx, c.Session, watch, unjudged...)
}

// deploy applies a file that has been previewed, and prints the result.
func (c *command) deploy(ctx context.Context, cl *httpclient.Client, f *applied, deploy *rollout.Deploy) error {
	told := f.Warnings
	stopDistribution := upload.ShowDistribution(ctx, c.Session, f.sources)
	stopPulls := upload.ShowPulls(ctx, c.Session, f.manifest.body())
	watched, stopWatching := c.watchHealth(ctx, f)
	err := deploy.Await(watched, c.Session, func(ctx context.Context) error { return f.ask(ctx, cl, false) })
	if cause, unhealthy := errors.AsType[unhealthyError](context.Cause(watched)); unhealthy && err != nil {
		err = c.explainUnhealthy(ctx, f, cause)
	}
	stopWatching()
	stopPulls()
	stopDistribution()
	if err != nil {
		return err
	}
	deploy.Changes = f.Changes.list
	c.warn(f, told)
	if !c.JSON() {
		fmt.Fprintf(c.Out, "%s: applied %s%s\n", f.Supervisor, f.File, describe.When(len(f.Warnings) > 0, " with warnings"))
	}
	rollout.PrintURLs(ctx, c.Session, f.Supervisor, f.manifest.body())
	return nil
}

// refusals returns the preflight failures. If there is one, no file is applied.
func (c *command) refusals(ctx context.Context, files []applied) error {
	var all []error
	for _, f := range files {
		if f.Refused != "" {
			err := fmt.Errorf("%s: %s; nothing was changed", f.File, eventline.Printable(f.Refused))
			all = append(all, c.withOverride(ctx, &f, err))
		}
	}
	return errors.Join(all...)
}

// stoppedAt reports a failed file, the files skipped after it and, with -o json, those applied.
func (c *command) stoppedAt(files []applied, at int, err error) error {
	var left []string
	for _, f := range files[at+1:] {
		left = append(left, f.File)
	}
	if len(left) > 0 {
		err = fmt.Errorf("%w; skipped: %s (it is safe to apply all files again)", err, strings.Join(left, ", "))
	}
	if at == 0 {
		return err
	}
	return errors.Join(err, c.reportResults(files[:at]))
}

// warn prints the file's warnings, except those already printed.
func (c *command) warn(f *applied, told []string) {
	for _, w := range f.Warnings {
		if !slices.Contains(told, w) {
			fmt.Fprintf(c.Err, "warning: %s: %s\n", f.File, eventline.Printable(w))
		}
	}
}

// readAll reads the files and the names of their supervisors, for apply, validate and dev.
func (c *command) readAll(ctx context.Context, names []string, config string) ([]applied, error) {
	var files []applied
	add := func(m manifest, name string) error {
		sup, err := m.name(name)
		if err != nil {
			return err
		}
		m, sources, err := m.resolved()
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		files = append(files, applied{Supervisor: sup, File: name, manifest: m, sources: sources})
		return nil
	}
	inputs, err := c.readInputs(names)
	if err != nil {
		return nil, err
	}
	var wrong yamlfile.Errors // of all projects
	var refusedProjects []applied
	for _, in := range inputs {
		if in.isCompose {
			f, err := c.readProject(ctx, in.files)
			if refused, ok := errors.AsType[yamlfile.Errors](err); ok {
				wrong, refusedProjects = append(wrong, refused...), append(refusedProjects, f)
			} else if err != nil {
				return nil, err
			}
			files = append(files, f)
			continue
		}
		name := in.files[0].Name
		docs, err := yamlfile.ParseAll(name, in.files[0].Content)
		if err != nil {
			return nil, err
		}
		for _, doc := range docs {
			if err := add(manifest{file: doc, dir: filepath.Dir(name), self: in.self}, name); err != nil {
				return nil, err
			}
		}
	}
	if wrong != nil {
		err = wrong
		for _, f := range refusedProjects {
			err = c.withOverride(ctx, &f, err)
		}
		return nil, err
	}
	o := c.compose
	if usesFlags := o.Name+strings.Join(slices.Concat(o.EnvFiles, o.Profiles, o.Accept), "") != "" || len(o.Routes) > 0; usesFlags &&
		!slices.ContainsFunc(inputs, func(in *input) bool { return in.isCompose }) {
		return nil, session.Usagef("--project-name, --env-file, --profile, --route and --accept apply only to Compose files")
	}
	if config == "" {
		return files, distinctSupervisors(files)
	}
	whole, err := c.readManifest(config)
	if err != nil {
		return nil, err
	}
	parts, err := whole.supervisors(config)
	for _, m := range parts {
		err = errors.Join(err, add(m, config))
	}
	return files, errors.Join(err, distinctSupervisors(files))
}

func distinctSupervisors(files []applied) error {
	of := map[string]string{}
	for _, f := range files {
		if first, twice := of[f.Supervisor]; twice {
			return session.Usagef("%s and %s both define supervisor %s", first, f.File, f.Supervisor)
		}
		of[f.Supervisor] = f.File
	}
	return nil
}

// switches returns a query with only the parameters that are on, because an older node refuses unknown ones.
func switches(all map[string]bool) url.Values {
	query := url.Values{}
	for name, on := range all {
		if on {
			query.Set(name, "true")
		}
	}
	return query
}

// ask sends the apply request, or its dry run.
func (f *applied) ask(ctx context.Context, cl *httpclient.Client, dryRun bool) (err error) {
	body := f.manifest.body()
	if !dryRun {
		if body, err = f.pinnedBody(); err != nil {
			return err
		}
	}
	if body, err = f.withOverrides(body); err != nil {
		return err
	}
	query := switches(map[string]bool{
		"dry_run": dryRun, "new_volumes": f.newVolumes, "keep_images": f.keepImages,
		"pull": f.pull, "allow_data_loss": f.allowDataLoss, "force": f.force,
	})
	ans, err := cl.Do(ctx, httpclient.Request{
		Method: http.MethodPut, Path: []string{"v1", "supervisors", f.Supervisor}, Query: query, Body: body,
		IfMatch: f.ifMatch, Key: reqctx.IdempotencyKey(ctx),
	})
	if err != nil {
		if err = session.LocateErrors(err, f.manifest.locate); session.IsRefusedFile(err) {
			return err // the error includes the file name
		}
		return fmt.Errorf("%s: %w", f.File, err)
	}
	var list applied // the answer has some of its fields
	if err := ans.Into(&list); err != nil {
		return err
	}
	f.Changes, f.Refused, f.ETag, f.Schedules, f.Images = list.Changes, list.Refused, list.ETag, list.Schedules, list.Images
	warnings := slices.DeleteFunc(warning.Join(list.Warnings, list.WarningKinds), f.awaitsUpload)
	warnings = slices.DeleteFunc(warnings, f.isAboutLaterStop)
	f.Warnings, f.WarningKinds = warning.Split(append(warning.List(warning.Setting, f.projectWarnings()...), warnings...))
	return nil
}

// isAboutLaterStop reports whether a warning says that a child is stopping which the apply has just started.
// A request that was queued behind the apply causes that.
func (f *applied) isAboutLaterStop(w warning.Warning) bool {
	return slices.ContainsFunc(f.Changes.list, func(ch supervisor.Change) bool {
		started := ch.Action == supervisor.ChangeStart || ch.Action == supervisor.ChangeRestart
		return started && w.Message == fmt.Sprintf("child %s/%s is not running: it is stopping", f.Supervisor, ch.Child)
	})
}

// awaitsUpload reports whether a warning is about a bundle that is uploaded after the dry run.
func (f *applied) awaitsUpload(w warning.Warning) bool {
	return w.Kind == warning.MissingBundle &&
		slices.ContainsFunc(f.sources, func(s *bundle.Source) bool { return strings.Contains(w.Message, string(s.Digest)) })
}

// reportResults prints the results of the files under -o json.
func (c *command) reportResults(files any) error {
	if !c.JSON() {
		return nil
	}
	body, err := json.Marshal(map[string]any{"supervisors": files})
	if err != nil {
		return err
	}
	return session.WriteIndented(c.Out, body)
}

func (c *command) printChanges(files []applied, values bool) error {
	rows := [][]string{{"SUPERVISOR", "ACTION", "CHILD", "WHAT"}}
	for _, f := range files {
		if len(f.Changes.list) == 0 {
			rows = append(rows, []string{f.Supervisor, "none", "", ""})
		}
		for _, ch := range f.Changes.list {
			what := strings.Join(ch.Fields, ", ")
			if len(ch.From) > 0 {
				what = fmt.Sprintf("%s: %s -> %s", what, ch.From, ch.To)
			}
			if len(ch.Values) > 0 {
				what = describe.FieldChanges(ch.Values, values, "image")
			}
			if names := f.Variables[ch.Child]; len(names) > 0 && len(ch.Values) > 0 {
				what += "; variables: " + strings.Join(names, ", ")
			}
			rows = append(rows, []string{f.Supervisor, string(ch.Action), string(ch.Child), what})
		}
	}
	return session.Table(c.Out, rows)
}
