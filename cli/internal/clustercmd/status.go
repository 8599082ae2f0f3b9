package clustercmd

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/cli/internal/lookup"
	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
)

func (c *command) status() *cobra.Command {
	cmd := &cobra.Command{
		Use: "status [SUP]", Short: "Show the health of the cluster and its workloads, or of one supervisor",
		Args: session.TakesOptional("SUP"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				c.app = supervisor.Name(args[0])
				return c.printAppStatus(cmd.Context())
			}
			return c.printClusterStatus(cmd.Context())
		},
	}
	c.AddClientFlags(cmd)
	return cmd
}

func (c *command) printClusterStatus(ctx context.Context) error {
	ans, err := c.Do(ctx, httpclient.Request{Method: http.MethodGet, Path: []string{"v1", "status"}})
	if err != nil {
		return err
	}
	var s node.Status
	if err := ans.Into(&s); err != nil {
		return err
	}
	if c.JSON() {
		return c.printWithProblems(ctx, ans.Body, s)
	}
	return c.printStatus(ctx, s)
}

// printWithProblems adds the field problems to a JSON object. If they are unknown, it omits the field, because an
// empty list would mean that all is well.
func (c *command) printWithProblems(ctx context.Context, object []byte, s node.Status) error {
	problems, err := c.fetchProblems(ctx)
	if err != nil {
		fmt.Fprintln(c.Err, "warning: cannot list the problems:", err)
		return session.WriteIndented(c.Out, object)
	}
	list, _ := json.Marshal(append([]node.NodeProblem{}, problems...)) // strings always encode

	// Decoding the object would reorder its fields, or drop those of a later release.
	fields := bytes.TrimSuffix(bytes.TrimSpace(object), []byte("}"))
	return session.WriteIndented(c.Out, fmt.Appendf(nil, `%s,"problems":%s}`, fields, list))
}

func (c *command) printAppStatus(ctx context.Context) error {
	if _, nested := c.app.Parent(); nested {
		return session.Usagef("status takes a top-level supervisor; use supnode show %s", c.app)
	}
	if c.JSON() {
		r, err := session.Send(ctx, c.Session, session.With((*api.Client).Supervisor, c.app))
		if err != nil {
			return err
		}
		return c.printWithProblems(ctx, r.Pages[0].Body, node.Status{})
	}
	err := session.Display(ctx, c.Session, session.With((*api.Client).Supervisor, c.app), session.Decoded(func(s supervisor.Info) error {
		return session.Pairs(c.Out, [][2]string{
			{"problems", c.describeProblems(ctx, node.Status{})},
			{"status", describe.Status(s)},
			{"maintenance", describe.Maintenance(s)},
			{"health", describe.Health(s.Health) + lastProbes(s.SlowStarts) + adviceLines(s.Advice)},
			{"ready", describe.ReadyCount(s.Health)},
			{"rollout", describe.Rollout(s.Rollout)},
			{"jobs", c.describeJobs(ctx, true)},
			{"backups", c.describeBackupTasks(ctx, true)},
			{"ports", c.describePorts(ctx, true)},
		})
	}))
	if session.ProblemCode(err) != "" { // they may give the reason, as after a failed first apply
		_ = session.Pairs(c.Out, [][2]string{{"problems", c.describeProblems(ctx, node.Status{})}})
	}
	return err
}

// omits reports whether status was asked about another app than that of supervisor n. A problem
// without a supervisor, such as a full disk, can affect any app.
func (c *command) omits(n supervisor.Name) bool {
	return c.app != "" && n != "" && !strings.HasPrefix(string(n)+"/", string(c.app)+"/")
}

func (c *command) printStatus(ctx context.Context, s node.Status) error {
	leader, log := "none", fmt.Sprintf("committed %d, applied %d", s.CommitIndex, s.AppliedIndex)
	switch {
	case s.Leader == "":
	case s.Role == "agent": // it has no log
		leader, log = string(s.Leader), ""
	default:
		leader = fmt.Sprintf("%s, term %d", s.Leader, s.Term)
	}
	var servers []string
	for _, v := range s.Servers {
		servers = append(servers, fmt.Sprintf("%s at %s", v.Name, v.Addr))
	}
	between := ", "
	if len(s.Peers) > 0 { // agents do not monitor the servers
		servers, between = nil, "\n"
		for _, v := range s.Peers {
			line := fmt.Sprintf("%s at %s: %s", v.Name, v.Addr, upOrNot(v))
			if !v.Since.IsZero() { // the node knows nothing from before its own start
				line += " since at least " + describe.Time(v.Since)
			}
			if v.Why != "" {
				line += ", " + v.Why
			}
			servers = append(servers, line)
		}
	}
	problems := c.describeProblems(ctx, s)
	workloads, known := c.describeWorkloads(ctx, s.Leader != "")
	rows := [][2]string{
		{"problems", problems},
		{"recovery", s.Hold},
		{"workloads", workloads},
		{"jobs", c.describeJobs(ctx, s.Leader != "")},
		{"backups", c.describeBackupTasks(ctx, known)},
		{"ports", c.describePorts(ctx, known)},
		{"nodes", c.describeNodes(ctx, s.Leader != "")},
		{"node", fmt.Sprintf("%s (%s)", s.Node, s.Role)},
		{"leader", leader},
		{"log", log},
		{"servers", strings.Join(servers, between)},
		{"version", s.Version},
	}
	for _, text := range s.Apart {
		rows = append(rows, [2]string{"config file", text})
	}
	return session.Pairs(c.Out, rows)
}

// maxProblems bounds the problems that status prints.
const maxProblems = 20

// fetchProblems returns the problems of the cluster, or those that can affect the app that was asked about.
func (c *command) fetchProblems(ctx context.Context) ([]node.NodeProblem, error) {
	var list struct{ Problems []node.NodeProblem }
	if err := c.Get(ctx, &list, url.Values{"timeout": {"2s"}}, "v1", "problems"); err != nil {
		return nil, err
	}
	problems := slices.DeleteFunc(list.Problems, func(p node.NodeProblem) bool { return c.omits(p.Supervisor) })
	return c.withoutUnrelatedCrashes(ctx, problems), nil
}

// withoutUnrelatedCrashes omits the crashes of nodes that have no child of the app that was asked about. They all stay
// if a child was lost with its node, since an exit does not name that node.
func (c *command) withoutUnrelatedCrashes(ctx context.Context, problems []node.NodeProblem) []node.NodeProblem {
	isCrash := func(p node.NodeProblem) bool { return p.Kind == health.NodeCrashed.Name }
	if c.app == "" || !slices.ContainsFunc(problems, isCrash) {
		return problems
	}
	children, _, err := lookup.Children(ctx, c.Session, api.ChildFilter{}, func(ch supervisor.ChildInfo) bool { return !c.omits(ch.Supervisor) })
	if err != nil { // any of them may be related
		return problems
	}
	return slices.DeleteFunc(problems, func(p node.NodeProblem) bool {
		return isCrash(p) && !slices.ContainsFunc(children, func(ch supervisor.ChildInfo) bool {
			return ch.Node == p.Node || ch.LastExit != nil && ch.LastExit.Reason == supervisor.ExitNodeDown
		})
	})
}

// describeProblems falls back to those in s if the node is too busy to list them.
func (c *command) describeProblems(ctx context.Context, s node.Status) string {
	problems, err := c.fetchProblems(ctx)
	if err != nil {
		return strings.TrimSpace(describeUnknown(err) + "\n" + strings.Join(append(s.Bundles, s.Secrets, s.Clocks), "\n"))
	}
	var lines []string
	for _, p := range health.Shorten(problems, maxProblems, func(p node.NodeProblem) string { return p.Kind }) {
		lines = append(lines, p.Severity+": "+health.Problem(p).String())
	}
	if more := len(problems) - len(lines); more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more; see GET /v1/problems", more))
	}
	return strings.Join(lines, "\n")
}

// describeBackupTasks returns a line for each backup and restore that is running or waiting. Only a leader knows them.
func (c *command) describeBackupTasks(ctx context.Context, known bool) string {
	if !known {
		return ""
	}
	var status supervisor.BackupStatus
	if err := session.UnlessOlder(c.Get(ctx, &status, url.Values{"timeout": {"2s"}}, "v1", "backups")); err != nil {
		return describeUnknown(err)
	}
	var lines []string
	cancellable := false
	for _, t := range status.Tasks {
		if app, _, isVolume := strings.Cut(t.Name, "/"); isVolume && c.omits(supervisor.Name(app)) {
			continue
		}
		state := "running"
		switch {
		case t.Cancelled:
			state = "cancelled"
		case t.Waiting:
			state = "waiting"
		case status.Restore != nil:
			state = describe.RestoreProgress(*status.Restore)
		}
		lines = append(lines, fmt.Sprintf("%s, since %s: %s", describe.BackupTask(t), describe.Time(t.Since), state))
		cancellable = cancellable || !t.Cancelled
	}
	if cancellable {
		lines = append(lines, "to cancel, run `supnode backups cancel [ID]`")
	}
	return strings.Join(lines, "\n")
}

// describePorts returns a line for each route and published port. The node's count of ready replicas
// is outdated unless a leader is known to answer.
func (c *command) describePorts(ctx context.Context, known bool) string {
	var list struct {
		Ports   []supervisor.PortInfo
		Routes  []supervisor.RouteInfo
		Stopped []supervisor.RouteInfo `json:"stopped_routes"`
	}
	if err := lookup.Ports(ctx, c.Session, c.app, &list); err != nil {
		return describeUnknown(err)
	}
	list.Routes = slices.DeleteFunc(list.Routes, func(r supervisor.RouteInfo) bool { return c.omits(r.Supervisor) })
	list.Ports = slices.DeleteFunc(list.Ports, func(p supervisor.PortInfo) bool { return c.omits(p.Supervisor) })
	lines := describeRoutes(list.Routes, known)
	for _, r := range list.Stopped {
		if !c.omits(r.Supervisor) {
			lines = append(lines, fmt.Sprintf("%s answers 503, because %s is stopped", r.URL, r.Supervisor))
		}
	}
	for _, p := range list.Ports {
		lines = append(lines, fmt.Sprintf("%s to %s/%s, %s", p.Listen, p.Supervisor, p.Child, describeReady(p.Ready, known)))
	}
	return strings.Join(lines, "\n")
}

// describeUnknown explains why a row could not be read, unless the node is too old to have it.
func describeUnknown(err error) string {
	return describe.When(!session.NeedsUpgrade(err), "unknown: "+err.Error())
}

func describeReady(n int, known bool) string {
	if !known {
		return "readiness unknown"
	}
	return fmt.Sprint(n, " ready")
}

// describeRoutes returns a line for each route.
func describeRoutes(routes []supervisor.RouteInfo, known bool) (lines []string) {
	for _, r := range routes {
		line := fmt.Sprintf("%s to %s/%s, %s", r.URL, r.Supervisor, r.Child, describeReady(r.Ready, known))
		line += describe.When(r.Protected, ", protected") + describe.When(r.Maintenance, ", in maintenance")
		if r.Failed > 0 {
			line += fmt.Sprintf(", %d of %d requests failed in the last minute", r.Failed, r.Requests)
		}
		if r.RedirectsTo != "" {
			line = r.URL + " redirects to " + r.RedirectsTo
		}
		if r.Expires != nil {
			line += ", certificate valid until " + r.Expires.Format(time.DateOnly)
		}
		lines = append(lines, line)
	}
	return lines
}
