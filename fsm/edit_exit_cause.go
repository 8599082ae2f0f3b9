package fsm

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/supnode/supnode/internal/api/phrase"
	sup "github.com/supnode/supnode/supervisor"
)

const exitStatusPattern = `(exit status \d{1,3}|signal: [a-zA-Z/ ]{1,32}\d{0,2}( ?\(core dumped\))?)`

const resourcePattern = `killed by the kernel: it used more memory than its limit of [\d.]+[KMGTiB]*|` +
	`possibly killed by the kernel because the host ran out of memory|reached its limit of \d+ processes`

// knownCause matches the part of an exit detail that supnode wrote, up to where the output of a program or
// probe may begin. It serves entries from before format 5. Since then, a report without a Cause has a
// fixed detail that matches nothing. Events are replicated state, so the pattern must not change.
var knownCause = regexp.MustCompile(`^(` + strings.Join([]string{
	exitStatusPattern + `$`,
	`exit status \d{1,3}`,
	`ended before it was ready(: (` + exitStatusPattern + `|` + resourcePattern + `))?`,
	`(was not ready|was not started|init did not return|did not stop) within [\d.hmsµn]+`,
	`liveness probe failed( \d+ times in a row)?`,
	`watchdog (timeout|triggered by the command)`,
	resourcePattern,
	`(node|the node's) lease expired`,
	`guardian lost`,
	`killed at once`,
	`panic\b`,
}, "|") + `)`)

var stopCauses = map[Why]string{
	WhyTerminate: "removal requested",
	whyRestart:   "restart requested",
	WhyMove:      "moving to another node",
	whyShutdown:  "supervisor stopping",
	whyGroup:     "restarting with its siblings",
	whyChange:    "manifest change or rollout",
	WhyHalt:      "stop requested",
}

// explanation returns the report that is being applied if it gives the cause of c's exit, or nil.
func (tx *txn) explanation(c *Child) *Report {
	if r := tx.explained; r != nil && r.Key == c.Key {
		return r
	}
	return nil
}

// exitCause explains an exit without quoting any output, because viewers can read events.
func (tx *txn) exitCause(c *Child, reason sup.ExitReason, detail string) string {
	if r := tx.explanation(c); r != nil && reason != sup.ExitNodeDown && reason != sup.ExitShutdown {
		return truncate(r.Cause, maxReason)
	}
	return exitCause(c, reason, detail)
}

// exitCause derives the cause of an exit from the state and, for entries before format 5, the detail.
func exitCause(c *Child, reason sup.ExitReason, detail string) string {
	switch {
	case reason == sup.ExitNodeDown:
		return "node lost"
	case reason == sup.ExitShutdown && c.OnDemand && c.Why == WhyHalt:
		return "passivated while idle"
	case reason == sup.ExitShutdown:
		return cmp.Or(stopCauses[c.Why], "shut down")
	case strings.Contains(detail, sup.HintDaemonized), strings.Contains(detail, phrase.WentToBackground):
		return "exit status 0 after forking into the background"
	}
	switch known := knownCause.FindString(detail); {
	case known != "":
		return known
	case reason == sup.ExitNormal && c.Spec.Behavior == sup.ExecBehavior:
		return "exit status 0"
	case reason == sup.ExitNormal:
		return "finished"
	case reason == sup.ExitKilled:
		return cmp.Or(stopCauses[c.Why], "killed by its node")
	case c.Phase == Placed:
		return "failed to start"
	case c.IsSupervisor():
		return "restart intensity exceeded"
	}
	return "failed with an error"
}
