package admission

import (
	"context"
	"os"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/container/podman"
	"github.com/supnode/supnode/internal/manifest/warning"
	"github.com/supnode/supnode/node/internal/admission/preflight"
	sup "github.com/supnode/supnode/supervisor"
)

// Checker runs the checks on the leader.
type Checker struct {
	Leader sup.NodeName
	View   func(func(*fsm.State))
	// Stored is set for the preview of a rollback, whose manifest comes from the state.
	Stored bool
	// Hides, unless it is nil, selects the apps of which the client must learn nothing.
	Hides func(app sup.Name) bool

	Keys interface {
		Lacks(id string) bool
		Decrypt(*fsm.Secret) ([]byte, bool)
		Value(*fsm.Secret) ([]byte, error)
	}
	Ports interface {
		CheckPorts(context.Context, fsm.Services) *sup.Problem
	}
	CheckRoutePorts func(context.Context, fsm.Services) *sup.Problem
	// CertificateHosts returns the hosts of the routes that use a secret.
	CertificateHosts func(secret string) []string
	// HasValidCertificate ignores the certificate in the secret named except.
	HasValidCertificate func(host, except string) bool

	Bundles interface {
		Prefetch(context.Context, []fsm.Start)
	}
	OpenBundle func(context.Context, sup.Digest) (*os.File, error)
	EnvFiles   interface {
		FindComment(ctx context.Context, nodes []*fsm.Node, paths []string) (EnvComment, bool)
	}
	Images interface {
		Pin(context.Context, sup.Spec) (sup.Spec, *sup.Problem)
		Inspect(sup.Image) (podman.Image, bool)
		ResolveLinks(context.Context, sup.ImageSource, []string) []string
		SecretWarnings(*sup.Spec) []string
		Prefetch(context.Context, []fsm.Start)
	}
	Nodes interface {
		Check(context.Context, []fsm.Start) preflight.Result
		Unfit(context.Context, []fsm.Start) []bool
	}
}

// Mode says why a request is checked.
type Mode uint8

// The values of Mode.
const (
	Submit Mode = iota // the request is proposed if it passes
	DryRun             // it is only previewed
	Drift              // like DryRun, but nothing is downloaded and tags keep their recorded digests
)

// Result is the outcome of the checks.
type Result struct {
	Command  fsm.Command         // the request, with its images pinned and its implied settings decided
	Problem  *sup.Problem        // from the first check that refuses the request
	Warnings []warning.Warning   // from the checks up to that one; only a preview has them all
	Resolved []sup.ResolvedImage // in a preview, the images that a node has pulled
}

// candidate is a request on its way through the checks.
type candidate struct {
	*Checker
	fsm.Intent
	Result
	mode      Mode
	returning bool // the manifest includes the dynamic children that a start brings back

	isEarlierProject bool               // see restateEarlierProject
	hasBareTemplate  bool               // the child is made from a template that leaves the whole command to the request
	loneVariables    map[sup.Key]string // the refusals that apply to these workers if they are new or changed

	starts    []fsm.Start
	hasStarts bool
	current   map[sup.Key]declaration     // see deployed
	keptFor   map[sup.Image][]sup.ChildID // in a dry run, the children that keep each recorded image
}

// Admit runs the checks in order until one refuses the request. It does not modify what cmd points to.
func (c *Checker) Admit(ctx context.Context, cmd fsm.Command, mode Mode) Result {
	r := &candidate{Checker: c, Result: Result{Command: cmd}, mode: mode}
	c.View(func(s *fsm.State) { r.Intent = s.Intent(&r.Command) })
	r.hasBareTemplate = r.Made && r.templateArgs() == 0
	if r.Kind != 0 {
		r.Problem = r.run(ctx, checks)
	}
	if r.Kind == fsm.IntentCreate && r.Problem == nil {
		r.Problem = r.checkReturningChildren(ctx)
	}
	if r.Problem != nil && c.recorded(cmd.Request) {
		return Result{Command: cmd}
	}
	return r.Result
}

// Resolve returns a manifest with the networks and the placement that an apply would store, as far as it would get.
func (c *Checker) Resolve(ctx context.Context, manifest sup.Spec) *sup.Spec {
	r := &candidate{Checker: c, Result: Result{Command: fsm.Command{ApplyManifest: &fsm.ApplyManifest{Spec: manifest}}}, mode: Drift}
	r.Spec = &manifest
	resolving := []check{(*candidate).resolveNetworks, (*candidate).keepSelectors, (*candidate).placeWriters, (*candidate).placeReaders}
	_ = r.run(ctx, resolving) // a refusal is a difference
	return r.Spec
}

// checkReturningChildren repeats the checks with the dynamic children that a start brings back. It uses
// another candidate, because these children must not become part of the command's manifest.
func (r *candidate) checkReturningChildren(ctx context.Context) (p *sup.Problem) {
	whole := &candidate{Checker: r.Checker, Intent: r.Intent, Result: Result{Command: r.Command}, mode: r.mode, returning: true}
	r.View(func(s *fsm.State) { whole.Spec, p = s.WithReturningChildren(&r.Command, r.Spec) })
	if whole.Spec == nil {
		return p
	}
	return whole.run(ctx, checks)
}

// recorded reports whether a request has been applied. An earlier attempt may have been applied during
// the checks, which then found its ports or its memory in use. Apply answers with the recorded outcome.
func (c *Checker) recorded(request *fsm.Request) (known bool) {
	if request != nil {
		c.View(func(s *fsm.State) { _, _, known = s.Outcome(request.Key) })
	}
	return known
}

// Unfit reports for each start of a drain or a rebalance whether it must fail on all of its nodes.
func (c *Checker) Unfit(ctx context.Context, starts []fsm.Start) []bool {
	unfit := c.Nodes.Unfit(ctx, starts)
	c.View(func(s *fsm.State) {
		for i, st := range starts {
			unfit[i] = unfit[i] || c.unusableSecret(s, &sup.Spec{Children: []sup.ChildSpec{*st.Spec}}) != nil
		}
	})
	return unfit
}

// stops reports whether the request may stop running children.
func (r *candidate) stops() bool { return r.Kind == fsm.IntentUpdate || r.Kind == fsm.IntentRestart }

// intendedStarts returns the workers that the request would start. It compares whole manifests, so
// the result is kept, and must not be asked for before the images are pinned.
func (r *candidate) intendedStarts() []fsm.Start {
	if !r.hasStarts {
		r.View(func(s *fsm.State) { r.starts = s.IntendedStarts(r.Intent, preflight.MaxChildren) })
		r.hasStarts = true
	}
	return r.starts
}

func (r *candidate) warn(kind warning.Kind, messages ...string) {
	r.Warnings = append(r.Warnings, warning.List(kind, messages...)...)
}
