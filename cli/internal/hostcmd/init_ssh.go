package hostcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/supnode/supnode/cli/internal/contexts"
	"github.com/supnode/supnode/cli/internal/provision"
	"github.com/supnode/supnode/cli/internal/remote"
	"github.com/supnode/supnode/cli/internal/session"
)

// lossTimeout limits the wait for the lease of a host that is being replaced. The longest lease ends within 77 s.
const lossTimeout = 90 * time.Second

// setup is one round of init --ssh, which inspects, decides and applies.
type setup struct {
	*command
	options  initOptions
	plan     *provision.Plan
	decision *provision.Decision
	targets  []*remote.Target // those with a change

	context   string
	current   bool
	probeURLs []string
}

// initOverSSH takes a second round if the first could only bring up a cluster that did not answer.
func (c *command) initOverSSH(ctx context.Context, o initOptions) error {
	if err := provision.CheckHosts(o.hosts, nil); err != nil {
		return session.Usagef("%w", err)
	}
	for round := range 2 {
		s := &setup{command: c, options: o}
		err := s.prepare(ctx)
		if errors.As(err, &provision.UsageError{}) {
			return session.Usagef("%w", err)
		}
		if err != nil && round == 0 {
			return fmt.Errorf("%w\nNo host was changed", err)
		}
		if err != nil || o.ssh.DryRun {
			return err
		}
		if err := s.apply(ctx); err != nil {
			return fmt.Errorf("%w\nCorrect this, and run the same command again", err)
		}
		if !s.decision.Partial {
			fmt.Fprintln(c.Out, "All nodes are up.")
			if !s.plan.First && slices.ContainsFunc(s.decision.Changes, func(c provision.Change) bool { return c.Fresh }) {
				fmt.Fprintln(c.Out, "To move running children to the new hosts, run `supnode nodes rebalance`.")
			}
			c.printNextSteps(s.plan, s.context, s.current, s.targets[0].Host)
			c.warnOfOverrides()
			return nil
		}
	}
	return errors.New("the cluster answers only at times; check `supnode status`, and run the same command again")
}

func (s *setup) warn(warning any) { fmt.Fprintf(s.Err, "supnode: warning: %v\n", warning) }

// prepare prints the plan, and changes nothing.
func (s *setup) prepare(ctx context.Context) (err error) {
	s.plan, err = provision.Open(s.options.dir)
	if err != nil {
		return session.Usagef("%w", err)
	}
	saved, err := contexts.Load()
	if err != nil {
		return err
	}
	s.context, err = contextName(saved, s.plan, s.options.context)
	if err != nil {
		return session.Usagef("%w; choose a name with --name", err)
	}
	if err := checkNotReplaced(s.options.dir); err != nil {
		return err
	}
	targets, hosts, err := s.options.ssh.Inspect(ctx, s.plan, s.options.hosts)
	if err != nil {
		return err
	}
	situation, err := s.plan.Situation(hosts)
	if err != nil {
		return err
	}
	situation.URLs = saved.Contexts[s.context].Addrs
	situation.AsServers, situation.Containers = s.options.asServers, s.options.containers
	s.decision, err = s.decide(ctx, situation, targets)
	if err != nil {
		return err
	}
	if err := s.plan.Adopt(s.decision); err != nil {
		return session.Usagef("%w", err)
	}
	if err := s.assignChanges(targets); err != nil {
		return err
	}
	return s.approveMoves(ctx)
}

// decide completes the situation with the members of the cluster, if it answers.
func (s *setup) decide(ctx context.Context, situation provision.Situation, targets []*remote.Target) (*provision.Decision, error) {
	if s.plan.First {
		return provision.Decide(situation)
	}
	s.probeURLs = situation.ProbeURLs()
	cluster, err := s.connect(s.probeURLs)
	if err != nil {
		return nil, err
	}
	defer cluster.client.Close()
	situation.Members, err = cluster.members(ctx)
	if refusal := cluster.refusedToken(err); refusal != nil {
		return nil, refusal
	}
	if err != nil {
		fmt.Fprintln(s.Out, "The cluster does not answer, so this plan only starts it. Another plan follows when it answers.")
		situation.SeenUp, err = askHosts(ctx, targets, situation.Hosts)
		if err != nil {
			return nil, err
		}
	}
	decision, err := provision.Decide(situation)
	if errors.Is(err, provision.ErrStillUp) {
		_ = cluster.await(ctx, lossTimeout, func(now members) error { // after a timeout, err has the reason
			situation.Members = now
			decision, err = provision.Decide(situation)
			if errors.Is(err, provision.ErrStillUp) {
				return fmt.Errorf("%w (waiting in case its host has just been lost)", err)
			}
			return nil
		})
	}
	return decision, err
}

func (s *setup) assignChanges(targets []*remote.Target) error {
	fmt.Fprintln(s.Out, "Plan:")
	for _, t := range targets {
		i := slices.IndexFunc(s.decision.Changes, func(c provision.Change) bool { return c.Name == t.Name })
		if i < 0 {
			fmt.Fprintf(s.Out, "  %s: set it up when the cluster answers\n", t)
			continue
		}
		if err := t.Assign(s.decision.Changes[i]); err != nil {
			return err
		}
		fmt.Fprintf(s.Out, "  %s: %s\n", t, t.Change())
		s.targets = append(s.targets, t)
	}
	for _, warning := range s.decision.Warnings {
		s.warn(warning)
	}
	return nil
}

// apply takes the steps that can fail without harm first: programs, then files, then processes and members.
func (s *setup) apply(ctx context.Context) (err error) {
	fmt.Fprintln(s.Out, "Setting up the hosts.")
	if err := remote.Each(s.targets, func(t *remote.Target) error { return t.Install(ctx) }); err != nil {
		return err
	}
	for _, t := range s.targets {
		for _, warning := range t.Warnings {
			s.warn(fmt.Sprintf("%s: %s", t.Name, warning))
		}
	}
	s.context, s.current, err = s.writePlan(s.plan, s.context, func([]string) []string { return s.decision.URLs })
	if err != nil {
		return err
	}
	if err := remote.Each(s.targets, func(t *remote.Target) error { return t.Configure(ctx) }); err != nil {
		return err
	}
	cluster, err := s.connect(slices.Concat(s.probeURLs, s.decision.URLs))
	if err != nil {
		return err
	}
	defer cluster.client.Close()
	if err := s.startNodes(ctx, cluster); err != nil {
		return err
	}
	fmt.Fprintln(s.Out, "Checking their ports.")
	if err := remote.Each(s.targets, func(t *remote.Target) error { return t.CheckPorts(ctx, s.targets) }); err != nil {
		return err
	}
	if s.decision.Partial {
		if err := cluster.awaitNodes(ctx); err != nil {
			return fmt.Errorf("%w\nIf most servers are lost, see docs/operating/recovery.md", err)
		}
		return nil
	}
	if err := remote.Each(s.targets, func(t *remote.Target) error { return t.CheckWebPorts(ctx) }); err != nil {
		s.warn(err)
	}
	return s.completeMembership(ctx, cluster)
}

// startNodes restarts the nodes of a working cluster last and one at a time, so that it keeps its quorum.
func (s *setup) startNodes(ctx context.Context, cluster *runningCluster) error {
	var together, inTurn []*remote.Target
	for _, t := range s.targets {
		if t.Change().Forget {
			if err := cluster.forget(ctx, t.Name); err != nil {
				return err
			}
		}
		if t.Change().InTurn {
			inTurn = append(inTurn, t)
		} else {
			together = append(together, t)
		}
	}
	if err := remote.Each(together, func(t *remote.Target) error { return t.Start(ctx) }); err != nil {
		return err
	}
	awaited := slices.DeleteFunc(slices.Clone(s.decision.Changes), func(c provision.Change) bool { return !c.Readmit })
	for i, t := range inTurn {
		// If a firewall blocks the new address of an earlier node, another restart could cost the quorum.
		if err := t.CheckPeers(ctx, slices.Concat(together, inTurn[:i])); err != nil {
			return err
		}
		if err := cluster.awaitNodes(ctx, awaited...); err != nil {
			return err
		}
		if err := t.Start(ctx); err != nil {
			return err
		}
		awaited = append(awaited, t.Change())
	}
	return nil
}

// completeMembership waits for the nodes, promotes those that become servers, and has the others load their files.
func (s *setup) completeMembership(ctx context.Context, cluster *runningCluster) error {
	if err := cluster.awaitNodes(ctx, s.decision.Changes...); err != nil {
		return err
	}
	promoted := slices.DeleteFunc(slices.Clone(s.decision.Changes), func(c provision.Change) bool { return !c.Promote })
	for _, c := range promoted { // all of them first, so that a failure does not leave two servers
		if err := cluster.reload(ctx, c); err != nil {
			return err
		}
	}
	for _, c := range promoted {
		if err := cluster.promote(ctx, c.Name); err != nil {
			return err
		}
		fmt.Fprintf(s.Out, "%s is a server.\n", c.Name)
	}
	for _, c := range s.decision.Changes {
		if c.Promote {
			continue
		}
		if err := cluster.reload(ctx, c); err != nil { // the nodes also learn the servers from the cluster
			s.warn(fmt.Sprintf("%v; run `supnode nodes restart --all` later", err))
			break
		}
	}
	return cluster.awaitNodes(ctx, s.decision.Changes...)
}
