package deploycmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/supnode/supnode/cli/internal/compose"
	"github.com/supnode/supnode/cli/internal/compose/classify"
	"github.com/supnode/supnode/cli/internal/compose/masks"
	"github.com/supnode/supnode/cli/internal/eventline"
	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/cli/internal/upload"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/internal/manifest/envfile"
	"github.com/supnode/supnode/internal/manifest/yamlfile"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/internal/secret"
	"github.com/supnode/supnode/internal/stream/console"
	"github.com/supnode/supnode/supervisor"
)

var errNoCompose = errors.New("the node is too old for Compose projects; upgrade the nodes, then run `supnode cluster upgrade`")

// preview runs the dry run of a file. For a Compose project it first completes the manifest, which
// changes nothing in the cluster except that a real apply uploads the images that it builds.
func (c *command) preview(ctx context.Context, cl *httpclient.Client, f *applied, dryRun bool) error {
	p := f.project
	if p == nil {
		defer upload.ShowPulls(ctx, c.Session, f.manifest.body())()
		plain := f.manifest.body()
		f.manifest.part = c.origin.AddTo(plain, f.File)
		if err := f.ask(ctx, cl, true); !isTooOld(err) || bytes.Equal(plain, f.manifest.part) && f.overrides == nil {
			return err
		}
		f.manifest.part, f.overrides = plain, nil // the node has yet to be upgraded, and cannot record them
		return f.ask(ctx, cl, true)
	}
	if !c.JSON() {
		fmt.Fprintf(c.Err, "%s is the Compose project %s\n", f.File, f.Supervisor)
		for _, file := range p.overrides {
			fmt.Fprintf(c.Err, "%s is merged into it\n", file)
		}
	}
	origin, err := c.origin.OfProject(p.loaded, p.options.Files)
	if err != nil {
		return err
	}
	current, err := session.Fetch(ctx, c.Session, session.With((*api.Client).Supervisor, supervisor.Name(f.Supervisor)))
	if err != nil && !session.FailedWith(err, supervisor.CodeSupervisorNotFound) {
		return err
	}
	p.known.Legacy = err == nil && !current.Compose
	p.known.NewVolumes, p.known.Origin = f.newVolumes, origin
	if f.newVolumes && err == nil {
		if p.known.Uploads, err = c.deployedUploads(ctx, current.Name); err != nil {
			return err
		}
	}
	if err := c.checkVolumes(ctx, f); err != nil {
		return err
	}
	if err := c.resolveSecrets(ctx, cl, f, true); err != nil {
		return err
	}
	if err := c.resolveBuilds(ctx, f); err != nil {
		return err
	}
	if !dryRun { // only a node can say what an image declares
		if err := upload.Bundles(ctx, c.Session, p.archives); err != nil {
			return err
		}
	}
	defer upload.ShowPulls(ctx, c.Session, f.manifest.body())()
	if err := c.previewProject(ctx, cl, f, dryRun); err != nil || f.Refused != "" {
		return err
	}
	for _, note := range slices.Concat(p.omissions, p.Notes) {
		fmt.Fprintf(c.Err, "note: %s: %s\n", f.File, eventline.Printable(note))
	}
	return f.nameVariables(ctx, cl)
}

func isTooOld(err error) bool {
	return session.NeedsUpgrade(err) || session.FailedWith(err, supervisor.CodeOlderNodes)
}

// askWithFallback runs the dry run of a project, without the optional parts that the cluster refuses.
func (c *command) askWithFallback(ctx context.Context, cl *httpclient.Client, f *applied) error {
	p := f.project
	switch err := f.ask(ctx, cl, true); {
	case !p.known.Version12 && isTooOld(err):
		p.known.Version12 = true
	case !p.known.Version11 && isTooOld(err):
		p.known.Version11 = true
	case !p.known.Legacy && isTooOld(err):
		p.known.Legacy = true
	case f.Refused != "" && p.known.Images == nil && slices.ContainsFunc(f.Images, classify.DeclaresVolumes):
		p.known.Images = f.Images // the cluster may want volumes for the images' paths
	case err == nil && f.Refused == "", !p.omitInactive(cmp.Or(f.Refused, fmt.Sprint(err))):
		return err
	}
	if err := c.resolveSecrets(ctx, cl, f, true); err != nil {
		return err
	}
	return c.askWithFallback(ctx, cl, f) // each fallback applies once
}

// previewProject runs a second dry run if the first has shown that the images add to the manifest.
func (c *command) previewProject(ctx context.Context, cl *httpclient.Client, f *applied, dryRun bool) error {
	if err := c.askWithFallback(ctx, cl, f); err != nil || f.Refused != "" {
		return err
	}
	p := f.project
	before := f.manifest.body()
	p.known.Images = f.Images
	switch err := f.convert(); {
	case err != nil:
		return err
	case len(p.Unresolved) > 0 && !dryRun:
		return fmt.Errorf("%s: no node has reported the volumes of image %s; nothing was changed, so try again",
			f.File, p.Unresolved[0].Short())
	case len(p.Unresolved) > 0:
		p.Warnings = append(p.Warnings,
			"the volumes and health check of a new build are unknown until apply uploads it, and are missing from the changes")
	}
	if len(p.Unresolved) > 0 || !bytes.Equal(before, f.manifest.body()) {
		return c.askWithFallback(ctx, cl, f)
	}
	return nil
}

// nameVariables finds the variables behind each change of an env_secret. Only the leader can tell,
// because no request returns the value of a secret.
func (f *applied) nameVariables(ctx context.Context, cl *httpclient.Client) (err error) {
	f.Variables = map[supervisor.ChildID][]string{}
	for _, ch := range f.Changes.list {
		i := slices.IndexFunc(ch.Values, func(v supervisor.FieldChange) bool { return v.Field == "env_secret" })
		if i < 0 {
			continue
		}
		value := f.project.Environment(ch.Child)
		info := supervisor.SecretInfo{ChangedVariables: envfile.Changed(nil, value)}
		if old := strings.Trim(string(ch.Values[i].From), `"`); old != "" {
			// A secret cannot be empty.
			info, err = f.putSecret(ctx, cl, url.Values{"dry_run": {"true"}, "compare": {old}}, []byte(cmp.Or(string(value), "\n")))
			if err != nil && !isTooOld(err) {
				return err
			}
		}
		f.Variables[ch.Child] = info.ChangedVariables
	}
	return nil
}

// putSecret returns the generated secret that has a value.
func (f *applied) putSecret(
	ctx context.Context, cl *httpclient.Client, query url.Values, value []byte,
) (info supervisor.SecretInfo, err error) {
	ans, err := cl.Do(ctx, httpclient.Request{
		Method: http.MethodPost, Path: []string{"v1", "supervisors", f.Supervisor, "secrets"},
		Query: query, Body: value,
	})
	if problem, ok := errors.AsType[*httpclient.Problem](err); ok &&
		(problem.Status == http.StatusNotFound || problem.Status == http.StatusMethodNotAllowed) {
		err = errNoCompose
	}
	if err == nil {
		err = ans.Into(&info)
	}
	if err != nil {
		err = fmt.Errorf("%s: %w", f.File, err)
	}
	return info, err
}

// checkVolumes tells the conversion which volumes exist, and refuses a project whose data is expected in others.
func (c *command) checkVolumes(ctx context.Context, f *applied) (err error) {
	p := f.project
	if len(p.Volumes) == 0 && !p.loaded.HasWritableDirs() {
		return nil
	}
	if p.known.Volumes, err = c.volumesOf(ctx, supervisor.Name(f.Supervisor)); err != nil {
		return err
	}
	if err := f.convert(); err != nil || f.newVolumes {
		return err
	}
	var missing yamlfile.Errors
	for _, v := range p.Volumes {
		if !slices.Contains(p.known.Volumes, v.Name) {
			missing = append(missing, v.Missing)
		}
	}
	if missing != nil {
		return fmt.Errorf("%w\nnothing was changed; to start with empty volumes, pass --new-volumes", missing.Sorted())
	}
	return nil
}

// volumesOf returns the volumes of a project that exist.
func (c *command) volumesOf(ctx context.Context, project supervisor.Name) (names []supervisor.ChildID, err error) {
	all, err := session.Fetch(ctx, c.Session, (*api.Client).Volumes)
	for _, v := range all {
		// A child never starts on a staged copy, such as an import in progress, or on a retired one.
		adoptable := slices.ContainsFunc(v.Copies, func(held supervisor.VolumeCopy) bool { return held.State == supervisor.CopyActive })
		if v.Supervisor == project && (v.Copy != "" || adoptable) {
			names = append(names, v.Name)
		}
	}
	return names, err
}

// deployedUploads returns the targets at which each service of a running or stopped project mounts an upload.
func (c *command) deployedUploads(ctx context.Context, project supervisor.Name) (map[string][]string, error) {
	export, err := session.Fetch(ctx, c.Session, session.InspectManifest(project))
	if session.FailedWith(err, supervisor.CodeNotRetained) {
		return nil, nil
	} else if err != nil {
		return nil, fmt.Errorf("cannot find out which directories %s uploads: %w", project, err)
	}
	uploads := map[string][]string{}
	for _, service := range export.Manifest.WithDefaults().Children {
		for _, m := range service.Mounts() {
			if strings.HasPrefix(m.HostPath, "${") { // FILES_DIR or BUNDLE_DIR
				uploads[string(service.ID)] = append(uploads[string(service.ID)], m.Target)
			}
		}
	}
	return uploads, nil
}

// isDeployed implements grouping.Deployed.
func (c *command) isDeployed(ctx context.Context, name supervisor.Name, services []string) (bool, error) {
	if !supervisor.ChildID(name).Valid() {
		return false, nil
	}
	info, err := session.Fetch(ctx, c.Session, session.With((*api.Client).Supervisor, name))
	switch {
	case info.Compose:
		return true, nil
	case session.FailedWith(err, supervisor.CodeSupervisorNotFound), info.Status == supervisor.StatusStopped:
		volumes, err := c.volumesOf(ctx, name) // they outlive their project
		return len(volumes) > 0, err
	case err != nil:
		return false, err
	}
	// A project of cluster version 5 has no mark.
	children, err := session.Fetch(ctx, c.Session, session.With((*api.Client).Children, name))
	return slices.ContainsFunc(children, func(ch supervisor.ChildInfo) bool {
		return slices.Contains(services, string(cmp.Or(ch.ReplicaOf, ch.ID)))
	}), err
}

// resolveSecrets has the cluster name the project's secrets. Unless it is a dry run, it stores the new ones.
func (c *command) resolveSecrets(ctx context.Context, cl *httpclient.Client, f *applied, dryRun bool) (err error) {
	p, query := f.project, switches(map[string]bool{"dry_run": dryRun})
	if dryRun {
		p.known.Secrets = map[string]string{}
		if err := f.convert(); err != nil { // the secrets depend on what is known
			return err
		}
	}
	var last supervisor.SecretInfo
	for _, key := range slices.Sorted(maps.Keys(p.Secrets)) {
		if !dryRun && p.known.Secrets[key] != fsm.PendingSecret(supervisor.Name(f.Supervisor)) {
			continue
		}
		if last, err = f.putSecret(ctx, cl, query, p.Secrets[key]); err != nil {
			return err
		}
		p.known.Secrets[key] = last.Name
	}
	if !dryRun && last.Name != "" {
		c.WarnIfUnencrypted(last)
	}
	return f.convert()
}

// launchAllowance is how long a starting child may be without a container in which its check could run.
const launchAllowance = time.Minute

// watchHealth returns a context that ends once a service has been starting for longer than Compose would
// wait for its health check. The cluster itself waits much longer, because it would kill the service.
func (c *command) watchHealth(ctx context.Context, f *applied) (_ context.Context, stop func()) {
	if f.project == nil || len(f.project.Checks) == 0 {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		since := map[string]time.Time{}
		for poll.Sleep(ctx, time.Second) && ctx.Err() == nil {
			// the apply reports errors
			children, _ := session.Fetch(ctx, c.Session,
				session.With((*api.Client).Children, supervisor.Name(f.Supervisor)))
			for _, ch := range children {
				check, awaited := f.project.Checks[cmp.Or(ch.ReplicaOf, ch.ID)]
				switch start := fmt.Sprint(ch.ID, " ", ch.Incarnation); {
				case !awaited || ch.Incarnation == 0 || ch.Status != supervisor.StatusStarting && ch.Status != supervisor.StatusRestarting:
				case since[start].IsZero():
					since[start] = time.Now()
				case time.Since(since[start]) > check.UnhealthyAfter:
					failure, err := c.runCheck(ctx, session.ChildKey(f.Supervisor, string(ch.ID)),
						check, masks.ForProject(f.project.Result))
					if err != nil && time.Since(since[start]) > check.UnhealthyAfter+launchAllowance {
						failure = fmt.Sprintf("its health check cannot be shown (%s)", err)
					}
					if failure != "" {
						cancel(unhealthyError{fmt.Errorf("%s: %s is not healthy after %s: %s; see `supnode logs %s/%[2]s`",
							f.File, ch.ID, check.UnhealthyAfter, eventline.Printable(failure), f.Supervisor), ch.ID})
					}
				}
			}
		}
	})
	return ctx, func() {
		cancel(nil)
		wg.Wait()
	}
}

// unhealthyError ends the wait for an apply.
type unhealthyError struct {
	error
	service supervisor.ChildID
}

// explainUnhealthy leaves the decision to the user, because the service may be migrating a database.
func (c *command) explainUnhealthy(ctx context.Context, f *applied, e unhealthyError) error {
	name := supervisor.Name(f.Supervisor)
	info, _ := session.Fetch(ctx, c.Session, session.With((*api.Client).Supervisor, name)) // it only refines the advice
	return fmt.Errorf("%w. The start continues; follow it with `supnode wait %s`, apply a correction, or %s",
		e, name, health.EndStart(info, name.Sub(e.service)))
}

// runCheck runs a health check once more, because the node reports its output only every 30 seconds.
// failure is empty if the check passes.
func (c *command) runCheck(ctx context.Context, k supervisor.Key, check compose.Check, mask secret.Mask) (failure string, err error) {
	const timeout = 30 * time.Second
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	carrier, err := c.OpenConsole(ctx, k, console.ExecRequest{Command: check.Command})
	if err != nil {
		return "", err
	}
	var out prefixWriter
	status, err := (&console.Client{Out: &out, Err: &out}).Run(ctx, carrier)
	if err != nil || status == 0 {
		return "", err
	}
	return fmt.Sprintf("its health check exits with status %d and prints %.512q", status, strings.TrimSpace(mask.Apply(string(out)))), nil
}

// prefixWriter keeps the beginning of what is written to it.
type prefixWriter []byte

func (w *prefixWriter) Write(p []byte) (int, error) {
	const limit = 2 * supervisor.MaxSecret // a secret is masked only if it is whole
	*w = append(*w, p[:min(len(p), limit-len(*w))]...)
	return len(p), nil
}
