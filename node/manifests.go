package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/images"
	sup "github.com/supnode/supnode/supervisor"
)

// startManifests creates the supervisors of the config file in their order, each once in the cluster's
// lifetime. One that fails is retried while the later ones start.
func (n *Node) startManifests(ctx context.Context) {
	var starts sync.WaitGroup
	defer starts.Wait()
	for i, m := range n.cfg.Manifests {
		attempt, attempted := context.WithCancel(ctx)
		starts.Go(func() { n.startManifest(ctx, m, attempted) })
		for poll.Sleep(attempt, time.Second) {
			if n.Leader() == "" { // which is a problem of its own
				continue
			}
			for _, later := range n.cfg.Manifests[i+1:] {
				health.Report(attempt, startTask(later), fmt.Errorf("it waits for %s, which is still starting", m.Name))
			}
		}
	}
}

func startTask(m sup.Spec) string { return fmt.Sprintf("start %s from its config file", m.Name) }

// startManifest retries until the supervisor exists, and calls attempted whenever a leader has answered. It
// logs the drift of an existing supervisor but does not change it.
func (n *Node) startManifest(ctx context.Context, m sup.Spec, attempted func()) {
	defer attempted()
	n.logWarnings(m, nil) // the nodes with its spread tag may not have joined yet
	cmd := fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: m.WithDefaults(), Home: n.cfg.Name, Once: true}}
	for wait := time.Second; ; wait = min(2*wait, time.Minute) {
		_, err := n.Do(ctx, cmd, "")
		p, refused := errors.AsType[*sup.Problem](err)
		switch {
		case ctx.Err() != nil:
			return
		case err == nil || refused && p.Code == sup.CodeDuplicateSupervisor:
			health.Report(ctx, startTask(m), nil)
			n.logDrift(ctx, m.WithDefaults())
			return
		case !refused || p.Code != sup.CodeNoLeader && p.Code != sup.CodeOutcomeUnknown:
			health.Report(ctx, startTask(m), withoutOutput(err))
			attempted()
		}
		n.log.Warn("cannot start supervisor from the config file; will retry", "supervisor", m.Name, "error", err, "backoff", wait)
		if !poll.Sleep(ctx, wait) {
			return
		}
	}
}

// withoutOutput reduces the failure of a start to its code, unless it cannot quote a program or a manifest.
func withoutOutput(err error) error {
	p, refused := errors.AsType[*sup.Problem](err)
	if !refused || slices.Contains([]sup.Code{sup.CodeNoAvailableNode, sup.CodeSecretNotFound, sup.CodeBehaviorNotFound}, p.Code) {
		return err
	}
	return errors.New(string(p.Code))
}

// logDrift logs how a supervisor differs from the config file.
func (n *Node) logDrift(ctx context.Context, m sup.Spec) {
	a, err := n.Read(ctx, Query{Kind: QueryChanges, Manifest: &m})
	if err == nil && len(a.Changes) > 0 {
		n.log.Warn("supervisor differs from the config file and was not changed", "supervisor", m.Name, "changes", summarizeChanges(a.Changes), "fix", n.driftFix())
	}
}

// driftFix returns the command that applies the config file.
func (n *Node) driftFix() string {
	if n.cfg.File == "" {
		return "apply its manifest"
	}
	return "supnode apply --config " + n.cfg.File
}

// configDrift describes the supervisors that differ from the config file.
func (s *server) configDrift() (words []string) {
	for _, m := range s.node.cfg.Manifests {
		m = m.WithDefaults()
		var changes []sup.Change
		s.replica.FSM.View(func(state *fsm.State) {
			if h := state.Supervisor(m.Name); h != nil && h.Status != sup.StatusStarting {
				changes, _ = state.Changes(images.AsRecorded(state, &m))
			}
		})
		if len(changes) > 0 {
			words = append(words, fmt.Sprintf("supervisor %s differs from the config file (pending: %s): %s", m.Name, summarizeChanges(changes), s.node.driftFix()))
		}
	}
	return words
}

// maxSummarized bounds the changes listed in a summary.
const maxSummarized = 5

// summarizeChanges formats changes as "stop w2, restart w1 (args)".
func summarizeChanges(changes []sup.Change) string {
	var words []string
	for _, ch := range changes[:min(len(changes), maxSummarized)] {
		text := strings.TrimSpace(string(ch.Action) + " " + string(ch.Child))
		if len(ch.Fields) > 0 {
			text += " (" + strings.Join(ch.Fields, ", ") + ")"
		}
		words = append(words, text)
	}
	if more := len(changes) - maxSummarized; more > 0 {
		words = append(words, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(words, ", ")
}
