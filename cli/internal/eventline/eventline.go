// Package eventline is an implementation detail that formats events for display, one per line, and
// escapes text for terminals.
package eventline

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"
	"unicode"

	sup "github.com/supnode/supnode/supervisor"
)

// Writer prints events.
type Writer struct {
	out    io.Writer
	colour bool
	day    string // of the last event; initially today
}

// New returns a Writer. It uses color if out is a terminal and NO_COLOR is not set.
func New(out io.Writer) *Writer {
	return &Writer{out: out, colour: os.Getenv("NO_COLOR") == "" && IsTerminal(out), day: time.Now().UTC().Format(time.DateOnly)}
}

// IsTerminal reports whether out is a terminal.
func IsTerminal(out io.Writer) bool {
	f, ok := out.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}

// Terminal colors.
const (
	green, yellow, red, blue, grey = "\x1b[32m", "\x1b[33m", "\x1b[31m", "\x1b[36m", "\x1b[90m"
	plain                          = "\x1b[0m"
)

var colours = map[sup.EventType]string{
	sup.EventSupervisorStarted: green, sup.EventSupervisorStopped: yellow,
	sup.EventChildStarted: green, sup.EventChildStopped: yellow, sup.EventChildRestarted: green, sup.EventChildMigrated: blue,
	sup.EventNodeFailureDetected: red, sup.EventChildHanging: red, sup.EventChildUnready: yellow,
	sup.EventNodeJoined: blue, sup.EventNodeLeft: yellow, sup.EventNodeDraining: yellow, sup.EventNodeUndrained: blue,
	sup.EventChildDisconnected: yellow, sup.EventChildReconnected: green, sup.EventNodeReleased: yellow,
	sup.EventNodeRestarting: yellow, sup.EventNodeRestarted: green, sup.EventNodeRestartFailed: red, sup.EventNodeCrashed: red,
	sup.EventLeaderChanged: blue, sup.EventRestartIntensityExceeded: red, sup.EventChangeRequested: grey,
	sup.EventCheckpointsEvicted: red, sup.EventRunStarted: green, sup.EventRunFinished: blue, sup.EventRunSkipped: yellow,
}

// Write prints an event's time, type and subject. The first event of a new day is preceded by the
// date.
func (w *Writer) Write(e sup.Event) error {
	if day := e.Time.UTC().Format(time.DateOnly); day != w.day {
		w.day = day
		if _, err := fmt.Fprintln(w.out, day); err != nil {
			return err
		}
	}
	kind := fmt.Sprintf("%-21s", e.Type)
	at := e.Time.UTC().Format("15:04:05.000")
	if w.colour {
		kind = colours[e.Type] + kind + plain
		at = grey + at + plain
	}
	_, err := fmt.Fprintf(w.out, "%s  %s  %s\n", at, kind, strings.ReplaceAll(Printable(About(e)), "\n", " "))
	return err
}

// Printable escapes control and bidirectional formatting characters, except newlines, so that
// untrusted text cannot manipulate a terminal. A tab, as in a stack trace, becomes spaces, which start no column.
func Printable(text string) string {
	if !strings.ContainsFunc(text, hidden) {
		return text
	}
	var b strings.Builder
	for _, r := range strings.ReplaceAll(text, "\t", "    ") {
		if hidden(r) {
			b.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

// hidden reports whether a rune controls the terminal instead of being displayed.
func hidden(r rune) bool {
	return (unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r)) && r != '\n'
}

// About describes an event, without its time and type.
func About(e sup.Event) string {
	child := string(e.Supervisor) + "/" + string(e.Child)
	run := fmt.Sprintf("%s on %s, incarnation %d", child, e.Node, e.Incarnation)
	if e.Node == "" { // a supervisor
		run = child
	}
	switch e.Type {
	case sup.EventSupervisorStarted:
		return string(e.Supervisor)
	case sup.EventSupervisorStopped, sup.EventCheckpointsEvicted:
		return fmt.Sprintf("%s: %s", e.Supervisor, e.Reason)
	case sup.EventChildStarted:
		return run
	case sup.EventChildStopped:
		if e.Node != "" {
			child += " on " + string(e.Node)
		}
		if cause := cmp.Or(e.Cause, e.Exit); cause != "" && e.Reason != string(sup.ExitNodeDown) {
			return fmt.Sprintf("%s: %s (%s)", child, e.Reason, cause)
		}
		return fmt.Sprintf("%s: %s", child, e.Reason)
	case sup.EventRunStarted, sup.EventRunFinished, sup.EventRunSkipped:
		return child + aboutRun(e)
	case sup.EventChildRestarted:
		return fmt.Sprintf("%s, restart %d", run, e.Attempt)
	case sup.EventChildMigrated:
		return fmt.Sprintf("%s from %s to %s, incarnation %d", child, e.FromNode, e.ToNode, e.Incarnation)
	case sup.EventNodeFailureDetected:
		return fmt.Sprintf("%s was lost with %s", e.Node, lost(e.AffectedChildren))
	case sup.EventNodeRestarting, sup.EventNodeRestarted:
		return strings.TrimSuffix(fmt.Sprintf("%s, version %s, by %s", e.Node, e.Reason, e.By), ", by ")
	case sup.EventNodeRestartFailed, sup.EventNodeCrashed, sup.EventNodeLeft:
		return strings.TrimSuffix(fmt.Sprintf("%s: %s", e.Node, e.Reason), ": ")
	case sup.EventChangeRequested:
		return requested(e)
	case sup.EventLeaderChanged:
		return fmt.Sprintf("%s is the leader, term %d", e.Leader, e.Term)
	case sup.EventRestartIntensityExceeded:
		about := string(e.Supervisor)
		if e.MaxRestarts != nil && e.Within != nil {
			about += fmt.Sprintf(": more than %d restarts in %s", *e.MaxRestarts, *e.Within)
		}
		return about
	}
	switch {
	case e.Child != "":
		return run
	case e.Supervisor != "":
		return strings.TrimSuffix(fmt.Sprintf("%s: %s", e.Supervisor, e.Reason), ": ")
	}
	return string(e.Node)
}

// requested describes a change_requested event.
func requested(e sup.Event) string {
	about := fmt.Sprintf("%s by %s", strings.ReplaceAll(e.Reason, "_", " "), e.By)
	switch {
	case e.Child != "":
		return fmt.Sprintf("%s/%s: %s", e.Supervisor, e.Child, about)
	case e.Supervisor != "":
		return fmt.Sprintf("%s: %s", e.Supervisor, about)
	case e.Node != "":
		return fmt.Sprintf("%s: %s", e.Node, about)
	}
	return about
}

// maxNamed is how many lost children are named.
const maxNamed = 8

func lost(keys []sup.Key) string {
	if len(keys) == 0 {
		return "no children"
	}
	var names []string
	for _, k := range keys[:min(len(keys), maxNamed)] {
		names = append(names, k.String())
	}
	if n := len(keys) - maxNamed; n > 0 {
		names = append(names, fmt.Sprintf("and %d more", n))
	}
	if len(keys) == 1 {
		return "1 child: " + names[0]
	}
	return fmt.Sprintf("%d children: %s", len(keys), strings.Join(names, ", "))
}

func aboutRun(e sup.Event) (text string) {
	if e.ScheduledAt != nil {
		text = ", due " + e.ScheduledAt.UTC().Format(time.RFC3339)
	}
	if e.Reason != "" {
		text += ": " + e.Reason
	}
	if e.Exit != "" {
		text += " (" + e.Exit + ")"
	}
	return text
}
