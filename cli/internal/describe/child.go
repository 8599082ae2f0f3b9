package describe

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/internal/actors/keytext"
	"github.com/supnode/supnode/internal/textutil"
	"github.com/supnode/supnode/supervisor"
)

// Child returns the names and values of a child's status and spec.
func Child(ch supervisor.ChildInfo) [][2]string {
	started := ""
	if ch.StartedAt != nil {
		started = Time(*ch.StartedAt)
	}
	retry := ""
	if ch.RetryAt != nil {
		retry = Time(*ch.RetryAt)
	}
	exit, output := LastExit(ch), ""
	if ch.LastExit != nil {
		exit += " at " + Time(ch.LastExit.At)
		output = ch.LastExit.Output
	}
	return [][2]string{
		{"child", string(ch.Supervisor) + "/" + string(ch.ID)},
		{"key", When(ChildName(ch.ID) != string(ch.ID), ChildName(ch.ID))},
		{"type", string(ch.Type)},
		{"status", string(ch.Status)},
		{"reason", cmp.Or(ch.PendingReason, malfunction(ch))},
		{"next start", retry},
		{"node", string(ch.Node)},
		{"pid", When(ch.PID != 0, fmt.Sprint(ch.PID))},
		{"incarnation", token(ch)},
		{"behavior", ch.Behavior},
		{"image", string(imageOf(ch))},
		{"args", Args(ch.Args)},
		{"restart", string(ch.Restart)},
		{"selector", Selector(ch.Selector)},
		{"schedule", schedule(ch.Schedule)},
		{"on disconnect", onDisconnect(ch)},
		{"requires", Tags(ch.Require)},
		{"shared paths", strings.Join(ch.SharedPaths, " ")},
		{"scratch", strings.Join(ch.Scratch, " ")},
		{"names", strings.Join(ch.Names, " ")},
		{"secrets", Tags(ch.Secrets)},
		{"replica of", string(ch.ReplicaOf) + When(ch.PerNode, " (per node)")},
		{"port", When(ch.Port != 0, fmt.Sprint(ch.Port))},
		{"publish", publish(ch.Publish)},
		{"route", route(ch.Route)},
		{"labels", Tags(ch.Labels)},
		{"aliases", strings.Join(ch.Aliases, " ")},
		{"after", IDs(ch.After)},
		{"update", updatePolicy(ch.Update)},
		{"max per node", When(ch.MaxPerNode != 0, fmt.Sprint(ch.MaxPerNode))},
		{"reserve", reserve(ch.Reserve)},
		{"significant", When(ch.Significant, "yes")},
		{"one-off", When(ch.OneOff, "yes; applies leave it running")},
		{"shutdown timeout", ch.ShutdownTimeout.String()},
		{"init timeout", When(ch.InitTimeout != 0, ch.InitTimeout.String())},
		{"old defaults", When(ch.LegacyDefaults, LegacyDefaults)},
		{"backoff", backoff(ch.Backoff)},
		{"max retries", maxRetries(ch.MaxRetries)},
		{"restarts", fmt.Sprint(ch.RestartCount) + When(ch.PlannedRestarts > 0, fmt.Sprintf(" (%d planned)", ch.PlannedRestarts))},
		{"started", started},
		{"last exit", exit},
		{"leftovers killed", leftovers(ch.LastExit)},
		{"last output", output},
	}
}

func maxRetries(n *int) string {
	if n == nil {
		return ""
	}
	return fmt.Sprintf("%d in a row", *n)
}

func backoff(b *supervisor.Backoff) string {
	if b == nil {
		return ""
	}
	return fmt.Sprintf("%s, factor %g, max %s, %g%% jitter, reset after %s", b.Initial, b.Factor, b.Max, 100*b.Jitter, b.ResetAfter)
}

// imageOf returns the image of a container, or "".
func imageOf(ch supervisor.ChildInfo) supervisor.Image {
	for _, source := range (supervisor.ChildSpec{Behavior: ch.Behavior, Args: ch.Args}).Images() {
		return source.Image
	}
	return ""
}

func onDisconnect(ch supervisor.ChildInfo) string {
	if ch.ReplaceAfter != nil {
		return fmt.Sprintf("%s, replace after %s", ch.OnDisconnect, ch.ReplaceAfter)
	}
	return string(ch.OnDisconnect)
}

func updatePolicy(u *supervisor.Update) string {
	if u == nil {
		return ""
	}
	text := fmt.Sprintf("available after %s", u.MinHealthyTime)
	if u.MaxParallel != nil {
		text = fmt.Sprintf("%d at a time, %s", *u.MaxParallel, text)
	}
	if u.Monitor != nil {
		text += fmt.Sprintf(", monitored for %s", *u.Monitor)
	}
	return text
}

func reserve(r *supervisor.Reserve) string {
	if r == nil {
		return ""
	}
	return r.Memory.String() + " of memory"
}

// schedule is the schedule line of children show.
func schedule(s *supervisor.Schedule) string {
	if s == nil {
		return ""
	}
	return s.String() + When(s.Missed != "", ", missed "+string(s.Missed)) + When(s.Overlap != "", ", overlap "+string(s.Overlap)) +
		When(s.Timeout != 0, ", timeout "+s.Timeout.String()) + When(s.Retries != 0, fmt.Sprint(", retries ", s.Retries)) +
		When(s.Jitter != 0, ", jitter "+s.Jitter.String()) + When(s.StartDeadline != 0, ", start deadline "+s.StartDeadline.String())
}

func route(r *supervisor.Route) string {
	if r == nil {
		return ""
	}
	return strings.Join(r.Hosts, ", ") + When(r.Path != "/", " at "+r.Path) +
		When(r.Port != 0, fmt.Sprintf(" to port %d", r.Port)) + ", tls " + r.TLS +
		When(len(r.RedirectFrom) > 0, ", redirects from "+strings.Join(r.RedirectFrom, ", ")) + When(r.Sticky, ", sticky") +
		When(r.Password != "", ", password "+r.Password) + When(len(r.Allow) > 0, ", only from "+strings.Join(r.Allow, ", ")) +
		When(r.Compress, ", compressed") + When(len(r.Headers) > 0, ", headers "+strings.Join(slices.Sorted(maps.Keys(r.Headers)), ", "))
}

func publish(ports supervisor.Publish) string {
	var lines []string
	for _, p := range ports {
		line := string(p.Listen) + When(p.Port != 0, fmt.Sprintf(" to port %d", p.Port))
		for i, node := range p.Nodes {
			line += When(i == 0, " on") + " " + string(node)
		}
		lines = append(lines, line+When(p.ProxyProtocol, ", with the PROXY protocol"))
	}
	return strings.Join(lines, "\n")
}

// malfunction describes a problem that a child's status does not show.
func malfunction(ch supervisor.ChildInfo) string {
	if ch.Unready != "" {
		return "unready: " + ch.Unready
	}
	if !ch.Hanging {
		return ""
	}
	return "hanging: the child was stopped but its code is still running"
}

func token(ch supervisor.ChildInfo) string {
	if ch.Incarnation == 0 {
		return ""
	}
	return fmt.Sprint(ch.Incarnation)
}

// LastExit formats the reason and the detail of a child's last exit.
func LastExit(ch supervisor.ChildInfo) string {
	switch e := ch.LastExit; {
	case e == nil:
		return ""
	case e.Detail == "":
		return string(e.Reason)
	default:
		return fmt.Sprintf("%s (%s)", e.Reason, e.Detail)
	}
}

// ChildName returns the ID of a child, or the quoted text of a key whose ID encodes it.
func ChildName(id supervisor.ChildID) string {
	if text := keytext.Text(id); text != string(id) {
		return fmt.Sprintf("%q", text)
	}
	return string(id)
}

// ChildTable returns the heading and the rows for the children of one supervisor.
func ChildTable(all []supervisor.ChildInfo) [][]string {
	rows := [][]string{{"ID", "STATUS", "NODE", "INCARNATION", "RESTARTS", "RESTART", "LAST EXIT, OR WHY PENDING"}}
	for _, ch := range all {
		rows = append(rows, []string{ChildName(ch.ID), string(ch.Status), string(ch.Node),
			token(ch), fmt.Sprint(ch.RestartCount - ch.PlannedRestarts),
			string(ch.Restart), cmp.Or(waitLine(ch), malfunction(ch), exitLine(ch))})
	}
	return rows
}

// PSTable returns the heading and the rows of supnode ps.
func PSTable(children []supervisor.ChildInfo, urlOf func(supervisor.ChildInfo) string) [][]string {
	rows := [][]string{{"CHILD", "STATUS", "NODE", "PID", "UPTIME", "RESTARTS", "READY", "DETAIL"}}
	for _, ch := range children {
		rows = append(rows, psRow(ch, urlOf(ch)))
	}
	if slices.ContainsFunc(children, func(ch supervisor.ChildInfo) bool { return versionOf(ch) != "" }) {
		column := len(rows[0]) - 1
		rows[0] = slices.Insert(rows[0], column, "VERSION")
		for i, ch := range children {
			rows[i+1] = slices.Insert(rows[i+1], column, versionOf(ch))
		}
	}
	return rows
}

func psRow(ch supervisor.ChildInfo, url string) []string {
	uptime := ""
	if ch.Status == supervisor.StatusRunning && ch.StartedAt != nil {
		uptime = max(0, time.Since(*ch.StartedAt)).Round(time.Second).String()
	}
	return []string{
		string(ch.Supervisor) + "/" + ChildName(ch.ID), string(ch.Status), string(ch.Node),
		When(ch.PID != 0, fmt.Sprint(ch.PID)), uptime, fmt.Sprint(ch.RestartCount - ch.PlannedRestarts), readiness(ch),
		cmp.Or(waitLine(ch), malfunction(ch), When(exitIsNotable(ch), "last exit: "+elide(exitLine(ch))),
			url, When(len(ch.Publish) > 0, "published at "+ch.Publish.String())),
	}
}

// waitLine says why a child waits. The reason for a slow start must not hide the failure of the previous one.
func waitLine(ch supervisor.ChildInfo) string {
	if ch.PendingReason != "" && ch.Node != "" && ch.LastExit != nil && ch.LastExit.Reason != supervisor.ExitShutdown {
		return ch.PendingReason + "; last exit: " + elide(exitLine(ch))
	}
	return ch.PendingReason
}

// readiness is empty for a child that is not meant to run now.
func readiness(ch supervisor.ChildInfo) string {
	switch ch.Status {
	case supervisor.StatusExited, supervisor.StatusStopped, supervisor.StatusEnded, supervisor.StatusIdle, supervisor.StatusPassive:
		return ""
	case supervisor.StatusDisconnected:
		return "unknown"
	}
	return cmp.Or(When(ch.Status == supervisor.StatusRunning && ch.Unready == "", "yes"), "no")
}

// versionOf abbreviates the image of a command, or else its bundle.
func versionOf(ch supervisor.ChildInfo) string {
	if ch.Behavior != supervisor.ExecBehavior {
		return ""
	}
	command, _ := supervisor.ParseExecArgs(ch.Args)
	return cmp.Or(command.Image.Short(), command.Bundle.Short())
}

// exitIsNotable is false once a child runs again after an orderly stop, such as that of a deploy.
func exitIsNotable(ch supervisor.ChildInfo) bool {
	return ch.LastExit != nil && (ch.Status != supervisor.StatusRunning || ch.LastExit.Reason != supervisor.ExitShutdown)
}

// exitLine is LastExit for a table. It reduces a long output to its error line.
func exitLine(ch supervisor.ChildInfo) string {
	if ch.Behavior != supervisor.ExecBehavior {
		return LastExit(ch)
	}
	line := strings.ReplaceAll(LastExit(ch), "\n", "; ")
	if e := ch.LastExit; elide(line) != line && e.ErrorLine != "" && e.Cause != "" {
		return fmt.Sprintf("%s (%s: %s)", e.Reason, e.Cause, e.ErrorLine)
	} else if e != nil && e.Reason == supervisor.ExitError {
		return WithErrorLine(line, e.Output)
	}
	return line
}

// WithErrorLine adds the error line of a command's last output to the description of its failure.
func WithErrorLine(failure, output string) string {
	line := textutil.ErrorLine(output)
	if strings.Contains(failure, line) {
		return failure
	}
	return failure + When(failure != "", "; ") + "output: " + elide(line)
}

// elide shortens an exit detail for a table. The status is at its start, and the program's last
// output, which usually names the cause, is at its end.
func elide(detail string) string {
	const head, tail = 60, 140
	if r := []rune(detail); len(r) > head+tail {
		return string(r[:head]) + "…" + string(r[len(r)-tail:])
	}
	return detail
}

func leftovers(e *supervisor.Exit) string {
	if e == nil {
		return ""
	}
	return e.Leftovers
}
