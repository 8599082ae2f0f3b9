// Package localtext adapts a node's log and errors to a program that calls node.StartLocal, which has no
// other node, no config file and no supnode command.
package localtext

import (
	"regexp"
	"strings"
	"sync"

	"github.com/supnode/supnode/internal/datadir/store"
	sup "github.com/supnode/supnode/supervisor"
)

// remedies replaces the advice that needs other servers or a config file.
var remedies = strings.NewReplacer(
	store.ReplaceAdvice, "restore the whole data directory from a backup, or move it away to start without its state",
	"start the node with an empty data directory and run `supnode servers replace` (`supnode nodes rm` for an agent)",
	"and copy the data directory or a backup of it to the new disk",
	"correct node.name, or use a different node.data_dir", "pass that name to node.Start, or use a different directory",
	"resume it with `supnode restart`", "call Handle.Resume",
	"delete it with `supnode rm`", "call Handle.Purge",
	"`supnode raft recover", "`go run github.com/supnode/supnode/cmd/supnode raft recover",
	"restart supnode on", "restart the program of",
	"node.data_dir", "data directory",
)

// functions holds the Go equivalents of the commands that messages about actors name.
var functions = map[string]string{
	"children alarms list": "Node.Alarms",
	"cluster upgrade":      "Node.Upgrade",
	"logs":                 "the program's log",
	"ps":                   "Handle.Children",
	"restart":              "Handle.RestartChild",
	"rm":                   "Handle.TerminateChild",
	"rollback":             "Handle.Rollback",
	"schedules history":    "Handle.Schedule",
	"schedules reset":      "Handle.ControlSchedule with ScheduleReset",
	"schedules resume":     "Handle.ControlSchedule with ScheduleResume",
	"schedules run":        "Handle.ControlSchedule with ScheduleRun",
	"secrets put":          "Node.PutSecret",
	"sup history":          "Handle.History",
	"sup stop":             "Handle.Stop",
	"wait":                 "Handle.Stats",
}

var quotedCommand = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile("(run )?`supnode [^`]+`") })

// Rewrite returns a message with remedies that the program can follow.
func Rewrite(message string) string {
	return quotedCommand().ReplaceAllStringFunc(remedies.Replace(message), func(match string) string {
		verb, line, _ := strings.Cut(strings.TrimSuffix(match, "`"), "`supnode ")
		for command, function := range functions { // in any order, because none begins with another
			if strings.HasPrefix(line+" ", command+" ") {
				return strings.Replace(verb, "run", "call", 1) + function
			}
		}
		return match
	})
}

// Error applies Rewrite to an error, which may be nil. A *supervisor.Problem keeps its type.
func Error(err error) error {
	if err == nil || Rewrite(err.Error()) == err.Error() {
		return err
	}
	if p, ok := err.(*sup.Problem); ok {
		adapted := *p
		adapted.Detail = Rewrite(p.Detail)
		return &adapted
	}
	return rewritten{err}
}

type rewritten struct{ cause error }

func (e rewritten) Error() string { return Rewrite(e.cause.Error()) }
func (e rewritten) Unwrap() error { return e.cause }
