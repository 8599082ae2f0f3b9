package node

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/node/internal/platform/images"
	sup "github.com/supnode/supnode/supervisor"
)

// logDrift logs how a supervisor differs from the config file.
func (n *Node) logDrift(ctx context.Context, m sup.Spec) {
	a, err := n.read(ctx, backend.Query{Kind: backend.QueryChanges, Manifest: &m})
	if err == nil && len(a.Changes) > 0 {
		n.log.Warn("supervisor differs from the config file and was not changed",
			"supervisor", m.Name, "changes", summarizeChanges(a.Changes), "fix", n.driftFix())
	}
}

// driftFix returns the command that applies the config file.
func (n *Node) driftFix() string {
	if n.cfg.File == "" {
		return "apply its manifest"
	}
	return "supnode apply --config " + n.cfg.File
}

// resolveWithin bounds the search for the node of a container that the config file has added.
const resolveWithin = time.Second

// configDrift describes the supervisors that differ from the config file.
func (s *server) configDrift() (words []string) {
	for _, m := range s.node.cfg.Manifests {
		ctx, cancel := context.WithTimeout(s.ctx, resolveWithin)
		m = *s.admission().Resolve(ctx, m.WithDefaults().Unescaped())
		cancel()
		var changes []sup.Change
		s.replica.FSM.View(func(state *fsm.State) {
			if h := state.Supervisor(m.Name); h != nil && h.Status != sup.StatusStarting {
				changes, _ = state.Changes(images.AsRecorded(state, &m))
			}
		})
		if len(changes) > 0 {
			words = append(words, fmt.Sprintf("supervisor %s differs from the config file (pending: %s): %s",
				m.Name, summarizeChanges(changes), s.node.driftFix()))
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
