package deploycmd

import (
	"context"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/compose"
	"github.com/supnode/supnode/cli/internal/compose/exposure"
	"github.com/supnode/supnode/cli/internal/compose/grouping"
	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/internal/bundle"
	"github.com/supnode/supnode/internal/manifest/yamlfile"
	"github.com/supnode/supnode/supervisor"
)

// project is the Compose project behind a manifest, with what an apply has learned about it so far.
type project struct {
	options compose.Options
	loaded  *compose.Project
	known   compose.Known
	*compose.Result

	overrides []string // the files after the first
	omissions []string // what the cluster has refused
	rebuild   bool
	archives  []*bundle.Source // of the images that this command has built
}

// addComposeFlags adds the flags that select a Compose project.
func (c *command) addComposeFlags(cmd *cobra.Command) {
	cmd.Flags().StringVarP(&c.compose.Name, "project-name", "p", "", "`name` of a Compose project (default: as in Compose)")
	cmd.Flags().StringArrayVar(&c.compose.EnvFiles, "env-file", nil, "read a Compose project's variables from this `file` instead of .env")
	cmd.Flags().StringArrayVar(&c.compose.Profiles, "profile", nil, "also run the Compose services of this `profile`")
	cmd.Flags().Var(&c.compose.Routes, "route", "serve a Compose service over HTTPS, as `SERVICE=HOST:PORT`; repeatable")
	cmd.Flags().StringSliceVar(&c.compose.Accept, "accept", nil,
		"add a `word` that a refusal names to a Compose project's x-supnode.accept")
}

func (c *command) convert() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "convert FILE…",
		Short: "Print the manifest for a Compose project",
		Long: "Print the manifest that apply makes of a Compose project, without contacting a cluster (- reads stdin).\n" +
			"Later files override earlier ones. Variables and secrets appear only as the names of secrets.",
		Example: "  supnode convert compose.yaml\n  supnode convert compose.yaml compose.prod.yaml --env-file prod.env",
		Args:    manifestFiles(new(string)),
		RunE: func(cmd *cobra.Command, args []string) error {
			files, err := c.readAll(cmd.Context(), args, "")
			if err != nil {
				return err
			}
			if len(files) > 1 || files[0].project == nil {
				return session.Usagef(
					"convert takes the files of one Compose project; to merge files that look like separate projects, pass --project-name")
			}
			return c.printConverted(&files[0])
		},
	}
	c.addComposeFlags(cmd)
	c.AddOutputFlag(cmd)
	return cmd
}

func (c *command) printConverted(f *applied) error {
	p := f.project
	f.Warnings = slices.Clone(p.Warnings)
	for _, b := range p.Builds {
		f.Warnings = append(f.Warnings, fmt.Sprintf("%s stands for an image that apply builds for %s", b.Name, describe.IDs(b.Services)))
	}
	for _, b := range p.Bundles {
		f.Warnings = append(f.Warnings, fmt.Sprintf("%s stands for a bundle that apply makes of %s", b.Digest.Short(), b.Path))
	}
	if len(p.Secrets) > 0 {
		f.Warnings = append(f.Warnings, "these names stand for secrets that apply generates: "+
			strings.Join(slices.Sorted(maps.Keys(p.Secrets)), ", "))
	}
	f.Warnings = append(f.Warnings, "the volumes and health checks that images declare are missing; apply adds them")
	if c.warn(f, nil); c.JSON() {
		return session.WriteIndented(c.Out, p.Manifest)
	}
	text, err := yamlfile.FromJSON(p.Manifest)
	if err == nil {
		_, err = c.Out.Write(text)
	}
	return err
}

// input is a file that was named on the command line, or all the files of one Compose project.
type input struct {
	files     []compose.File
	isCompose bool
	self      []fs.FileInfo // see manifest
}

// readInputs reads files once, since they may be pipes.
func (c *command) readInputs(names []string) (inputs []*input, err error) {
	var projects []*input
	var firsts []compose.File
	for _, name := range names {
		file := compose.File{}
		if file.Name, file.Content, err = c.ReadManifest(name); err != nil {
			return nil, err
		}
		in := &input{[]compose.File{file}, compose.Detect(file.Content), c.StatManifest(name)}
		if in.isCompose {
			i := len(projects) - 1
			if c.compose.Name == "" {
				if i, err = grouping.Overrides(file, firsts, c.deployed); err != nil {
					return nil, err
				}
			}
			if i >= 0 {
				projects[i].files = append(projects[i].files, file)
				continue
			}
			projects, firsts = append(projects, in), append(firsts, file)
		}
		inputs = append(inputs, in)
	}
	return inputs, nil
}

// readProject converts a Compose project without a cluster.
func (c *command) readProject(ctx context.Context, files []compose.File) (f applied, err error) {
	o := c.compose
	o.Files, o.Environ = files, os.Environ()
	f = applied{File: files[0].Name, keepImages: true, project: &project{options: o}}
	for _, file := range files[1:] {
		f.project.overrides = append(f.project.overrides, file.Name)
	}
	if f.project.loaded, err = compose.Load(ctx, o); err != nil {
		return f, session.Usagef("%w", err)
	}
	return f, f.convert()
}

// convert derives the manifest from the project and from what is known about it.
func (f *applied) convert() (err error) {
	p := f.project
	if p.Result, err = p.loaded.Convert(p.known); err != nil {
		return err
	}
	defer func() {
		if err != nil && p.omitInactive(err.Error()) {
			err = f.convert()
		}
	}()
	f.Supervisor = p.Name
	f.manifest, f.sources, err = manifest{dir: p.loaded.Dir(), part: p.Manifest, converted: p.Result}.resolved()
	if err != nil {
		return fmt.Errorf("%s: %w", f.File, err)
	}
	f.sources = slices.Concat(f.sources, p.Bundles, p.archives)
	if _, wrong := backend.ParseManifest(f.manifest.body()); len(wrong) > 0 {
		return f.manifest.locate(wrong)
	}
	return nil
}

// omitInactive reports whether a failure may be due to inactive services, and leaves them out from now on.
func (p *project) omitInactive(why string) bool {
	if p.Result == nil || len(p.Inactive) == 0 {
		return false
	}
	p.known.OmitInactive = true
	p.omissions = append(p.omissions, "run --from cannot use the services of inactive profiles: "+why)
	return true
}

func (f *applied) confirmRoutes(ctx context.Context, s *session.Session, dryRun bool) error {
	if f.project == nil {
		return nil
	}
	return exposure.Confirm(ctx, s, supervisor.Name(f.Supervisor), f.project.Unconfirmed, dryRun)
}

// projectWarnings returns the warnings of the conversion, if there was one.
func (f *applied) projectWarnings() []string {
	if f.project == nil {
		return nil
	}
	return slices.Clone(f.project.Warnings)
}
