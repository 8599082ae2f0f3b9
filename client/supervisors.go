package client

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/api/reqctx"
	"github.com/supnode/supnode/internal/manifest/gospec"
	"github.com/supnode/supnode/supervisor"
)

type changeList struct{ Changes []supervisor.Change }

// StartSupervisor implements [supervisor.Start]. The node that receives the request becomes the
// supervisor's home.
func (c *Client) StartSupervisor(ctx context.Context, s supervisor.Spec) (supervisor.Name, error) {
	if err := gospec.Check(&s); err != nil {
		return "", err
	}
	info, err := fetch[supervisor.Info](ctx, c, post("supervisors").with(explicit(s)).flag("keep_data", reqctx.KeepData(ctx)))
	return info.Name, err
}

// ApplyManifest implements [supervisor.Handle.Apply].
func (c *Client) ApplyManifest(ctx context.Context, s supervisor.Spec) ([]supervisor.Change, error) {
	return c.ApplyIfMatch(ctx, s, "")
}

// ApplyIfMatch implements [supervisor.Handle.ApplyIfMatch].
func (c *Client) ApplyIfMatch(ctx context.Context, s supervisor.Spec, etag string) ([]supervisor.Change, error) {
	return c.ApplyWith(ctx, s, ApplyOptions{IfMatch: etag})
}

// ApplyOptions are the options of [Client.ApplyWith].
type ApplyOptions struct {
	IfMatch    string // the ETag that the supervisor must have, if not empty
	KeepImages bool   // keep the recorded digests of unchanged image tags instead of asking the registry
	NewVolumes bool   // allow a new, empty volume to replace an existing mount
	Pull       bool   // ask the registry also for the tags of children with a named volume
	// AllowDataLoss proceeds even if a child would lose sight of its data, or share it with a second copy.
	AllowDataLoss bool
}

// ApplyWith is like ApplyManifest, with the options of `supnode apply`.
func (c *Client) ApplyWith(ctx context.Context, s supervisor.Spec, o ApplyOptions) ([]supervisor.Change, error) {
	if err := gospec.Check(&s); err != nil {
		return nil, err
	}
	r := put("supervisors", string(s.Name)).with(explicit(s))
	r.ifMatch = o.IfMatch
	r = r.flag("keep_images", o.KeepImages)
	r = r.flag("new_volumes", o.NewVolumes)
	r = r.flag("pull", o.Pull)
	r = r.flag("allow_data_loss", o.AllowDataLoss)
	list, err := fetch[changeList](ctx, c, r)
	return list.Changes, err
}

// StopSupervisor implements [supervisor.Handle.Stop].
func (c *Client) StopSupervisor(ctx context.Context, n supervisor.Name, reason string) error {
	return c.do(ctx, del("supervisors", string(n)).param("reason", reason).flag("keep_data", reqctx.KeepData(ctx)).stopping(ctx))
}

// Supervisor implements [supervisor.Handle.Stats].
func (c *Client) Supervisor(ctx context.Context, n supervisor.Name) (supervisor.Info, error) {
	return fetch[supervisor.Info](ctx, c, get("supervisors", string(n)).flag("brief", reqctx.BriefInfo(ctx)))
}

// Supervisors lists all supervisors, including stopped ones.
func (c *Client) Supervisors(ctx context.Context) ([]supervisor.Info, error) {
	return fetchAll[supervisor.Info](ctx, c, get("supervisors"))
}

// ResumeSupervisor implements [supervisor.Handle.Resume].
func (c *Client) ResumeSupervisor(ctx context.Context, n supervisor.Name) error {
	return c.do(ctx, post("supervisors", string(n), "resume"))
}

// PurgeSupervisor implements [supervisor.Handle.Purge].
func (c *Client) PurgeSupervisor(ctx context.Context, n supervisor.Name) error {
	return c.do(ctx, post("supervisors", string(n), "purge"))
}

// History implements [supervisor.Handle.History].
func (c *Client) History(ctx context.Context, n supervisor.Name) ([]supervisor.Revision, error) {
	list, err := fetch[struct{ Revisions []supervisor.Revision }](ctx, c, get("supervisors", string(n), "history"))
	return list.Revisions, err
}

// Export implements [supervisor.Handle.Export]. It fails if the manifest has a setting of a later release that
// a Spec cannot hold, because applying the result would remove that setting.
func (c *Client) Export(ctx context.Context, n supervisor.Name, revision uint64) (export supervisor.Export, err error) {
	r := get("supervisors", string(n), "manifest")
	if revision != 0 {
		r = r.param("revision", strconv.FormatUint(revision, 10))
	}
	answer, err := c.send(ctx, r)
	if err != nil {
		return export, err
	}
	unknown, err := httpclient.DecodeSpec(answer.Body, &export.Manifest)
	if err != nil {
		return supervisor.Export{}, fmt.Errorf("decode response: %w", err)
	}
	if len(unknown) > 0 && !reqctx.PartialManifest(ctx) {
		return supervisor.Export{}, httpclient.NeedsNewerClient(n, unknown[0])
	}
	gospec.MarkExplicit(&export.Manifest)
	export.ETag = strings.Trim(answer.Header.Get("ETag"), `"`)
	return export, nil
}

// Rollback implements [supervisor.Handle.Rollback].
func (c *Client) Rollback(ctx context.Context, n supervisor.Name, revision uint64) ([]supervisor.Change, error) {
	list, err := fetch[changeList](ctx, c, post("supervisors", string(n), "rollback").with(map[string]uint64{"revision": revision}))
	return list.Changes, err
}

// explicit fills in the fields for which zero means "default" in Go but is invalid in JSON. Unlike
// WithDefaults, it does not expand counts. It omits an init_timeout that WithDefaults has given to a child
// with a route, because the cluster would take that for a limit that the program has chosen.
func explicit(s supervisor.Spec) supervisor.Spec {
	if s.Intensity != nil {
		s.Intensity = supervisor.Spec{Intensity: s.Intensity}.WithDefaults().Intensity
	}
	if s.ChildTemplate != nil {
		s.ChildTemplate = new(explicitChild(*s.ChildTemplate))
	}
	children := s.Children
	s.Children = nil
	for _, child := range children {
		s.Children = append(s.Children, explicitChild(child))
	}
	return s
}

func explicitChild(c supervisor.ChildSpec) supervisor.ChildSpec {
	if c.Backoff != nil {
		c.Backoff = supervisor.ChildSpec{Backoff: c.Backoff}.WithDefaults().Backoff
	}
	if c.ExplicitRouted != 0 && !c.HasInitTimeout() {
		c.InitTimeout = nil
	}
	if c.Supervisor != nil {
		c.Supervisor = new(explicit(*c.Supervisor))
	}
	return c
}
