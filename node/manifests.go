package node

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// startManifests starts the supervisors of the config file, each once in the cluster's life whichever node asks first. One
// that can't start now, for want of a node or because its init fails, is tried again. One that runs otherwise than the file says,
// which has changed since perhaps, is left alone and told of.
func (n *Node) startManifests(ctx context.Context) {
	wait := time.Second
	for _, m := range n.cfg.Manifests {
		n.warn(m)
		cmd := fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: m.WithDefaults(), Home: n.cfg.Name, Once: true}}
		for {
			_, err := n.Do(ctx, cmd, "")
			var p *sup.Problem
			if err == nil || errors.As(err, &p) && p.Code == sup.CodeDuplicateSupervisor {
				n.logDrift(ctx, m.WithDefaults())
				break
			}
			if ctx.Err() != nil {
				return
			}
			n.log.Warn("a supervisor of the config file did not start, trying again", "supervisor", m.Name, "error", err, "in", wait)
			select {
			case <-ctx.Done():
				return
			case <-time.After(wait):
			}
			wait = min(2*wait, time.Minute)
		}
	}
}

// logDrift logs in what a supervisor differs from the config file.
func (n *Node) logDrift(ctx context.Context, m sup.Spec) {
	a, err := n.Read(ctx, Query{Kind: QueryChanges, Manifest: &m})
	if err == nil && len(a.Changes) > 0 {
		n.log.Warn("a supervisor is not as this node's config file says, and is left as it is", "supervisor", m.Name, "to_do", summarizeChanges(a.Changes), "mend", n.driftFix())
	}
}

// driftFix is the command that makes supervisors as the config file says.
func (n *Node) driftFix() string {
	if n.cfg.File == "" {
		return "apply its manifest"
	}
	return "supnode apply --config " + n.cfg.File
}

// configDrift says which supervisors are not as the config file says, as far as this node's replica knows.
func (s *server) configDrift() (words []string) {
	for _, m := range s.node.cfg.Manifests {
		m = m.WithDefaults()
		var changes []sup.Change
		s.replica.FSM.View(func(state *fsm.State) {
			if h := state.Supervisor(m.Name); h != nil && h.Status != sup.StatusStarting {
				changes, _ = state.Changes(&m)
			}
		})
		if len(changes) > 0 {
			words = append(words, fmt.Sprintf("supervisor %s is not as the file says (to do: %s): %s", m.Name, summarizeChanges(changes), s.node.driftFix()))
		}
	}
	return words
}

// maxSummarized bounds the changes that inShort names.
const maxSummarized = 5

// summarizeChanges are changes for a line: "stop w2, restart w1 (args)".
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
