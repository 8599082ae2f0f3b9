package deploycmd

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/supnode/supnode/cli/internal/rollout"
	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/supervisor"
)

// DevFiles are the manifests that supnode dev applies once its cluster runs.
type DevFiles struct{ files []applied }

// ReadDev reads manifests or Compose files without contacting a cluster.
func ReadDev(ctx context.Context, s *session.Session, names []string) (DevFiles, error) {
	files, err := (&command{Session: s}).readAll(ctx, names, "")
	return DevFiles{files}, err
}

// First returns the supervisor and the file name of the first manifest.
func (d DevFiles) First() (sup, file string) { return d.files[0].Supervisor, d.files[0].File }

// HasImages reports whether a manifest runs a container.
func (d DevFiles) HasImages() bool {
	return slices.ContainsFunc(d.files, func(f applied) bool { return len(f.spec().Images()) > 0 })
}

// Apply creates the secrets that the manifests need, and applies the manifests.
func (d DevFiles) Apply(ctx context.Context, s *session.Session) error {
	c := &command{Session: s}
	if err := c.createMissingSecrets(ctx, d.files); err != nil {
		return err
	}
	return c.applyAll(ctx, d.files, false, false, rollout.DefaultWatch)
}

// spec returns the decoded manifest, or an empty one if it is invalid, which the cluster explains.
func (f applied) spec() (spec supervisor.Spec) {
	if json.Unmarshal(f.manifest.body(), &spec) != nil {
		return supervisor.Spec{}
	}
	return spec.WithDefaults()
}

// createMissingSecrets gives random values to the secrets that manifests name and the cluster lacks.
func (c *command) createMissingSecrets(ctx context.Context, files []applied) error {
	var names []string
	for _, f := range files {
		for _, name := range f.spec().SecretNames() {
			if f.project == nil || f.project.Secrets[name] == nil { // the apply generates those
				names = append(names, name)
			}
		}
	}
	if len(names) == 0 {
		return nil
	}
	cl, err := c.Client()
	if err != nil {
		return err
	}
	existing, err := cl.Secrets(ctx)
	if err != nil {
		return fmt.Errorf("list the secrets: %w", err)
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if supervisor.WrongSecretName(name) != "" ||
			slices.ContainsFunc(existing, func(s supervisor.SecretInfo) bool { return s.Name == name }) {
			continue
		}
		if _, err := cl.PutSecret(ctx, name, []byte(rand.Text())); err != nil {
			return fmt.Errorf("create the secret %s: %w", name, err)
		}
		fmt.Fprintf(c.Out, "created the secret %s with a random value; replace it with secrets put\n", name)
	}
	return nil
}
