package deploycmd

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/cli/internal/upload"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/bundle"
	"github.com/supnode/supnode/supervisor"
)

// missingProgram describes a command that its local bundle lacks, or returns "". A dry run uploads
// nothing, so the nodes cannot look for it.
func (f *applied) missingProgram() string {
	if len(f.sources) == 0 {
		return ""
	}
	spec := f.spec()
	seen := map[string]bool{} // each lookup reads the bundle again
	for k, c := range spec.Workers(supervisor.Name(f.Supervisor), supervisor.ListedWorkers) {
		if len(c.Bundles()) == 0 {
			continue
		}
		command, _ := supervisor.ParseExecArgs(c.SpawnArgs()) // the server has validated it
		i := slices.IndexFunc(f.sources, func(s *bundle.Source) bool { return s.Digest == command.Bundle })
		program, key := command.Command, string(command.Bundle)+command.Command
		inBundle := strings.Contains(program, "/") && filepath.IsLocal(program) && !strings.Contains(program, "${")
		if i >= 0 && inBundle && !seen[key] && f.sources[i].Lacks(program) {
			return fmt.Sprintf("child %s cannot start: %s has no file %s", k, f.sources[i].Path, program)
		}
		seen[key] = true
	}
	return ""
}

// printUploads names the bundles that an apply would upload.
func (c *command) printUploads(ctx context.Context, f *applied) error {
	if len(f.sources) == 0 {
		return nil
	}
	listed, err := session.Fetch(ctx, c.Session, (*api.Client).Bundles)
	for _, s := range f.sources {
		if !slices.ContainsFunc(listed, func(b supervisor.BundleInfo) bool {
			return b.Digest == s.Digest && len(b.Servers) > 0
		}) && err == nil {
			if f.Uploads = append(f.Uploads, s.Path); !c.JSON() {
				fmt.Fprintln(c.Out, "would upload", upload.Describe(s))
			}
		}
	}
	return err
}

// schedulePreview holds the next times of a scheduled child in a dry run.
type schedulePreview struct {
	Child string      `json:"child"`
	Next  []time.Time `json:"next"`
}

func (c *command) printPreviews(files []applied) {
	for _, f := range files {
		for _, s := range f.Schedules {
			fmt.Fprintf(c.Out, "\nNext runs of %s/%s:%s\n", f.Supervisor, s.Child, describe.When(len(s.Next) == 0, " none"))
			for _, t := range s.Next {
				fmt.Fprintln(c.Out, " ", t.Format("Mon"), describe.WholeSeconds(&t))
			}
		}
	}
}
