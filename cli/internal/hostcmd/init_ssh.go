package hostcmd

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/supnode/supnode/cli/internal/contexts"
	"github.com/supnode/supnode/cli/internal/provision"
	"github.com/supnode/supnode/cli/internal/remote"
	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/rpc"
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
	probeErr  error // why the cluster did not answer

	// onlyRenews is set without hosts, and if a host is down or refused. failures then has the reasons.
	onlyRenews bool
	failures   []error

	hasRenewed        bool // this round or an earlier one has installed certificates
	hasRenewedContext bool
}

// initOverSSH takes a second round if the first could only bring up a cluster that did not answer.
func (c *command) initOverSSH(ctx context.Context, o initOptions) error {
	if err := provision.CheckHosts(o.hosts, nil); err != nil {
		return session.Usagef("%w", err)
	}
	defer o.ssh.ShareConnections()()
	hasRenewed := false
	for round := range 2 {
		s := &setup{command: c, options: o, hasRenewed: hasRenewed}
		err := s.prepare(ctx)
		if errors.As(err, &provision.UsageError{}) {
			return session.Usagef("%w", err)
		}
		if err != nil && round == 0 {
			return fmt.Errorf("%w\nNo host was changed", err)
		}
		if err != nil {
			return err
		}
		if o.ssh.DryRun {
			return errors.Join(s.failures...)
		}
		if err := s.apply(ctx); err != nil {
			return fmt.Errorf("%w\nCorrect this, and run the same command again", errors.Join(append(s.failures, err)...))
		}
		hasRenewed = s.hasRenewed
		if !s.decision.Partial {
			return s.conclude()
		}
	}
	return errors.New("the cluster answers only at times; check `supnode status`, and run the same command again")
}

// conclude reports the result of the last round.
func (s *setup) conclude() error {
	err := errors.Join(append(s.failures, s.revokedError())...)
	switch {
	case err != nil && s.onlyRenews:
		return fmt.Errorf("%w\nThe other hosts have got the certificates that they needed, and nothing else was changed", err)
	case err != nil:
		return fmt.Errorf("%w\nThe other nodes are up", err)
	case s.onlyRenews:
		fmt.Fprintln(s.Out, "The certificates of these hosts are up to date.")
		return nil
	}
	fmt.Fprintln(s.Out, "All nodes are up.")
	if !s.plan.First && slices.ContainsFunc(s.decision.Changes, func(c provision.Change) bool { return c.Fresh }) {
		fmt.Fprintln(s.Out, "To move running children to the new hosts, run `supnode nodes rebalance`.")
	}
	s.printNextSteps(s.plan, s.context, s.current, s.targets[0].Host)
	s.warnOfOverrides()
	return nil
}

func (s *setup) warn(warning any) { fmt.Fprintf(s.Err, "supnode: warning: %v\n", warning) }

// prepare prints the plan, and changes nothing.
func (s *setup) prepare(ctx context.Context) (err error) {
	s.plan, err = provision.Open(s.options.dir)
	if err != nil {
		return session.Usagef("%w", err)
	}
	if err := checkNotReplaced(s.options.dir); err != nil {
		return err
	}
	saved, err := contexts.Load()
	if err != nil {
		return err
	}
	s.context, err = contextName(saved, s.plan, s.options.context)
	if err != nil {
		return session.Usagef("%w", err)
	}
	urls, listed := saved.Contexts[s.context].Addrs, s.options.hosts
	s.onlyRenews = len(listed) == 0
	if s.onlyRenews {
		if listed, err = s.recordedHosts(ctx, urls); err != nil {
			return err
		}
	}
	s.options.ssh.NoContainers = s.options.containers != nil && !*s.options.containers
	targets, hosts, inspectErr := s.options.ssh.Inspect(ctx, s.plan, listed)
	if len(hosts) == 0 {
		return inspectErr
	}
	situation, err := s.plan.Situation(hosts)
	if err != nil {
		return err
	}
	situation.URLs = urls
	situation.AsServers, situation.Containers = s.options.asServers, s.options.containers
	situation.Now, situation.HasRenewed = time.Now(), s.hasRenewed
	if inspectErr != nil && !s.renewDespite(inspectErr, situation) {
		return inspectErr
	}
	s.decision, err = s.decide(ctx, situation, targets)
	if err != nil {
		return err
	}
	s.failures = append(s.failures, s.decision.Failures...)
	if err := s.plan.Adopt(s.decision); err != nil {
		return session.Usagef("%w", err)
	}
	if err := s.assignChanges(targets); err != nil {
		return err
	}
	if err := errors.Join(append(s.failures, s.revokedError())...); err != nil && len(s.targets) == 0 {
		return err
	}
	return s.approveMoves(ctx)
}

// recordedHosts returns the hosts of a command line that lists none: the members that init has set up or, if the
// cluster does not answer, the servers among them. The host of a former member may belong to someone else by now.
func (s *setup) recordedHosts(ctx context.Context, urls []string) ([]provision.Host, error) {
	var all members
	if !s.plan.First {
		cluster, err := s.connect(slices.Concat(urls, s.plan.ServerURLs()))
		if err != nil {
			return nil, err
		}
		defer cluster.client.Close()
		all, _ = cluster.members(ctx) // decide explains why it does not answer
	}
	hosts, err := s.plan.RecordedHosts(all)
	if err == nil && len(hosts) == 0 {
		err = session.Usagef("no hosts given, and %s records none; list them, like n1=10.0.0.1 n2=10.0.0.2 n3=10.0.0.3", s.plan.Dir)
	}
	return hosts, err
}

// renewDespite reports whether the round continues after a host has failed, in order to renew the others.
func (s *setup) renewDespite(failure error, situation provision.Situation) bool {
	s.onlyRenews = s.onlyRenews || s.hasRenewed || situation.NeedsRenewal()
	s.failures = append(s.failures, failure)
	return s.onlyRenews
}

// revokedError returns an error if a listed host stays out of the cluster.
func (s *setup) revokedError() error {
	var errs []error
	for _, name := range s.decision.Revoked {
		errs = append(errs, fmt.Errorf("%s: its certificate is revoked; leave the host out, or reinstall it to use it again", name))
	}
	return errors.Join(errs...)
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
	s.probeErr = cluster.inspect(ctx, &situation)
	if refusal := cluster.refusedToken(s.probeErr); refusal != nil {
		return nil, refusal
	}
	if s.probeErr != nil {
		reason := "The cluster does not answer, so this plan only starts it."
		if s.onlyRenews {
			reason = "The cluster does not answer, so this plan only renews its servers."
		} else if session.IsExpired(s.probeErr) {
			reason = "The cluster does not answer with a valid certificate, so this plan only restores its servers."
		}
		fmt.Fprintln(s.Out, reason, "Another plan follows when it answers.")
		if err := askHosts(ctx, targets, &situation); err != nil && !s.renewDespite(err, situation) {
			return nil, err
		}
	}
	if s.onlyRenews {
		return provision.DecideRenewal(situation), nil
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
	if err != nil && !errors.As(err, &provision.UsageError{}) && s.renewDespite(err, situation) {
		return provision.DecideRenewal(situation), nil
	}
	return decision, err
}

func (s *setup) assignChanges(targets []*remote.Target) error {
	fmt.Fprintln(s.Out, "Plan:")
	if until := s.decision.CAUntil; !until.IsZero() {
		fmt.Fprintf(s.Out, "  %s: renew the CA until %s\n", filepath.Join(s.plan.Dir, rpc.CAFile), until.UTC().Format(time.DateOnly))
	}
	for _, t := range targets {
		if slices.Contains(s.decision.Revoked, t.Name) {
			fmt.Fprintf(s.Out, "  %s: leave it out, because its certificate is revoked\n", t)
			continue
		}
		i := slices.IndexFunc(s.decision.Changes, func(c provision.Change) bool { return c.Name == t.Name })
		if i < 0 && s.onlyRenews {
			fmt.Fprintf(s.Out, "  %s: leave it out\n", t)
			continue
		} else if i < 0 {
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
	if err := s.renewContexts(); err != nil {
		return err
	}
	if err := remote.Each(s.targets, func(t *remote.Target) error { return t.Configure(ctx) }); err != nil {
		return err
	}
	if slices.ContainsFunc(s.decision.Changes, func(c provision.Change) bool { return c.Renewal.Any() }) {
		s.hasRenewed = true
	}
	cluster, err := s.connect(slices.Concat(s.probeURLs, s.decision.URLs))
	if err != nil {
		return err
	}
	defer cluster.client.Close()
	if err := s.startNodes(ctx, cluster); err != nil {
		return err
	}
	switch {
	case s.onlyRenews && s.decision.Partial:
		return s.awaitAnswer(ctx, cluster)
	case s.onlyRenews:
		running := slices.DeleteFunc(slices.Clone(s.decision.Changes), func(c provision.Change) bool { return c.StaysDown })
		return cluster.awaitNodes(ctx, running...)
	}
	fmt.Fprintln(s.Out, "Checking their ports.")
	if err := remote.Each(s.targets, func(t *remote.Target) error { return t.CheckPorts(ctx, s.targets) }); err != nil {
		return err
	}
	if s.decision.Partial {
		return s.awaitAnswer(ctx, cluster)
	}
	if err := remote.Each(s.targets, func(t *remote.Target) error { return t.CheckWebPorts(ctx) }); err != nil {
		s.warn(err)
	}
	return s.completeMembership(ctx, cluster)
}

// renewContexts gives each saved context that trusts the directory's CA the current certificate of that CA.
func (s *setup) renewContexts() error {
	return contexts.Update(func(f *contexts.File) error {
		for name, saved := range f.Contexts {
			if renewed := s.plan.WithCurrentCA(saved.CA); renewed != saved.CA {
				saved.CA = renewed
				f.Contexts[name], s.hasRenewedContext = saved, true
			}
		}
		return nil
	})
}

// awaitAnswer ends a partial round. It does not wait for an expired certificate that the round has left in place.
func (s *setup) awaitAnswer(ctx context.Context, cluster *runningCluster) error {
	affectsNode := func(c provision.Change) bool { return c.Certify != nil || c.Start || c.Restart }
	hasActed := s.hasRenewed || s.hasRenewedContext || slices.ContainsFunc(s.decision.Changes, affectsNode)
	if session.IsExpired(s.probeErr) && !hasActed {
		return fmt.Errorf("no certificate was renewed: %w", s.probeErr)
	}
	err := cluster.awaitNodes(ctx)
	if err != nil && !session.IsExpired(err) && !s.hasRenewed {
		return fmt.Errorf("%w\nIf most servers are lost, see docs/operating/recovery.md", err)
	}
	return err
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
