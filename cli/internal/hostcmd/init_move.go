package hostcmd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"

	"golang.org/x/term"

	"github.com/supnode/supnode/cli/internal/provision"
	"github.com/supnode/supnode/cli/internal/remote"
	"github.com/supnode/supnode/cli/internal/session"
	sup "github.com/supnode/supnode/supervisor"
)

// A member that moves to an address which the others cannot reach drops out of a working cluster. A forgotten
// private address on the command line is enough for that, so init tests such a move and asks first.

// askHosts adds to a situation what the running nodes among its hosts know: the addresses of the members that
// are up, and the revoked certificates. targets and the hosts have the same order.
func askHosts(ctx context.Context, targets []*remote.Target, situation *provision.Situation) error {
	var running []*remote.Target
	for i, h := range situation.Hosts {
		if h.Running && !h.Bootstrapping {
			running = append(running, targets[i])
		}
	}
	var mu sync.Mutex // guards situation
	situation.SeenUp, situation.Seen = map[sup.NodeName]string{}, map[sup.NodeName]bool{}
	return remote.Each(running, func(t *remote.Target) error {
		m, err := t.Members(ctx)
		mu.Lock()
		defer mu.Unlock()
		for _, n := range m.Nodes {
			situation.Seen[n.Name] = true
			if isUp(n) {
				situation.SeenUp[n.Name] = n.Addr
			}
		}
		situation.Revoked = append(situation.Revoked, m.Revoked...)
		situation.HostKnowsRevocations = situation.HostKnowsRevocations || m.KnowsRevocations
		return err
	})
}

// approveMoves fails unless the new addresses of the members that are up are reachable, and the user agrees.
func (s *setup) approveMoves(ctx context.Context) error {
	moves := slices.DeleteFunc(slices.Clone(s.decision.Changes), func(c provision.Change) bool { return c.MovesFrom == "" })
	if len(moves) == 0 {
		return nil
	}
	for _, c := range moves {
		fmt.Fprintf(s.Out, "%s is up at %s, and would move to %s.\n", c.Name, c.MovesFrom, c.NodeAddr())
	}
	if err := s.probeMoves(ctx, moves); err != nil {
		return err
	}
	if s.options.yes || s.options.ssh.DryRun {
		return nil
	}
	if f, ok := s.In.(*os.File); !ok || !term.IsTerminal(int(f.Fd())) {
		return session.Usagef("a new address restarts the node and its children; add --yes to change it, or %s", howToStay(moves[0]))
	}
	fmt.Fprint(s.Out, "A new address restarts the node and its children. Type yes to continue: ")
	if line, _ := bufio.NewReader(s.In).ReadString('\n'); strings.TrimSpace(line) != "yes" {
		return fmt.Errorf("the change of address was not confirmed; %s", howToStay(moves[0]))
	}
	return nil
}

func howToStay(c provision.Change) string {
	return fmt.Sprintf("write %s=%s,%s to keep the address", c.Name, c.MovesFrom, c.Public())
}

// probeMoves has the listed hosts, and some members that are not listed, dial the new addresses. A test that
// cannot run is only a warning: it says nothing about the address, and the move still needs the user's consent.
func (s *setup) probeMoves(ctx context.Context, moves []provision.Change) error {
	fmt.Fprintln(s.Out, "Testing the new addresses.")
	witnesses := slices.Clone(s.targets)
	for _, name := range s.decision.Witnesses {
		witnesses = append(witnesses, s.options.ssh.Member(s.plan, name))
	}
	failures := make([]error, len(witnesses))
	_ = remote.Each(witnesses, func(t *remote.Target) error { // its errors are in failures
		failures[slices.Index(witnesses, t)] = t.Probe(ctx, moves)
		return nil
	})
	for i, err := range failures {
		if blocked, ok := errors.AsType[remote.BlockedError](err); ok {
			return fmt.Errorf("%w; open TCP port %d between all hosts, or %s", err, blocked.To.Port, howToStay(blocked.To))
		} else if err != nil {
			s.warn(fmt.Sprintf("the new addresses were not tested from %s: %v", witnesses[i].Name, err))
		}
	}
	return ctx.Err()
}
