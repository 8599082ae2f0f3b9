package deploycmd

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	_ "github.com/supnode/supnode/admin" // sets backend.ParseManifest and ManifestSchema
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/manifest/warning"
	"github.com/supnode/supnode/internal/manifest/yamlfile"
	"github.com/supnode/supnode/supervisor"
)

func (c *command) validate() *cobra.Command {
	var config string
	var strict bool
	cmd := &cobra.Command{
		Use:   "validate FILE…",
		Short: "Check manifests or Compose files without a cluster",
		Long: "Check manifests as apply does, without contacting a cluster (- reads stdin). Local bundles,\n" +
			"files and image archives must exist. Whether nodes, secrets, ports and programs are available\n" +
			"depends on the cluster; apply --dry-run checks that too.\n\n" +
			"The exit status is 2 if a manifest is invalid, and 1 if --strict finds a warning.",
		Example: "  supnode validate shop.yaml jobs.yaml\n  supnode validate --strict --config n1.yaml",
		Args:    manifestFiles(&config),
		RunE: func(cmd *cobra.Command, args []string) error {
			files, err := c.readAll(cmd.Context(), args, config)
			if err != nil {
				return err
			}
			return c.validateAll(files, strict)
		},
	}
	cmd.Flags().StringVar(&config, "config", "", "also check the supervisors in this node config file")
	_ = cmd.MarkFlagFilename("config", "yaml", "yml")
	cmd.Flags().BoolVar(&strict, "strict", false, "fail if there are warnings, other than advice")
	c.addComposeFlags(cmd)
	c.AddOutputFlag(cmd)
	return cmd
}

// validateAll reports the errors and warnings of all files.
func (c *command) validateAll(files []applied, strict bool) error {
	type validated struct {
		Supervisor string   `json:"supervisor"`
		File       string   `json:"file"`
		Warnings   []string `json:"warnings,omitempty"`
	}
	var valid []validated
	var wrong yamlfile.Errors
	failed := false
	for i, f := range files {
		body := f.manifest.body()
		if len(body) > httpclient.MaxBody {
			wrong = append(wrong, f.manifest.locate([]supervisor.FieldError{
				{Location: "body", Message: fmt.Sprintf("the manifest exceeds %d bytes as JSON", httpclient.MaxBody)},
			})...)
			continue
		}
		spec, fields := backend.ParseManifest(body)
		if len(fields) == 0 {
			fields = unresolvedReferences(spec)
		}
		if len(fields) > 0 {
			wrong = append(wrong, f.manifest.locate(fields)...)
			continue
		}
		warnings, _ := warning.Split(warning.Of(&spec, new(spec.WithDefaults()), time.Now()))
		f.Warnings = slices.Concat(f.projectWarnings(), warnings,
			f.certainRefusals(), f.likelyRefusals(files[:i]))
		c.warn(&f, nil)
		failed = failed || strict && f.failsStrict()
		valid = append(valid, validated{f.Supervisor, f.File, f.Warnings})
		if !c.JSON() {
			fmt.Fprintf(c.Out, "%s: supervisor %s is valid\n", f.File, f.Supervisor)
		}
	}
	if wrong != nil {
		return wrong
	}
	if err := c.reportResults(valid); err != nil {
		return err
	}
	if failed {
		return errors.New("the manifests have warnings, which --strict does not allow")
	}
	return nil
}

// failsStrict reports whether a valid file has a warning that is more than advice. Pipelines rely on --strict, so
// it must keep accepting what it has accepted.
func (f applied) failsStrict() bool {
	if f.project != nil {
		f.project = new(*f.project)
		f.project.known.OmitInactive = true // such services do not run
		if f.convert() != nil || len(f.project.Warnings) > len(f.project.Advice) {
			return true
		}
	}
	spec, _ := backend.ParseManifest(f.manifest.body())
	return len(warning.Strict(&spec, new(spec.WithDefaults()), time.Now())) > 0
}

// unresolvedReferences is the part of the leader's check that needs no secret. ParseManifest omits it, because a
// config file must still load if its supervisors were created before that check.
func unresolvedReferences(spec supervisor.Spec) []supervisor.FieldError {
	if p := spec.WithDefaults().CheckReferences(func(*supervisor.ChildSpec, string) bool { return false }); p != nil {
		return p.Errors
	}
	return nil
}
