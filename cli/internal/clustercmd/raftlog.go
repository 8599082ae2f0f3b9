package clustercmd

import (
	"fmt"
	"reflect"
	"strings"
	"time"
	"unicode"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/datadir/store"
)

// logLine is a readable summary of a Raft entry.
type logLine struct {
	Index uint64     `json:"index"`
	Term  uint64     `json:"term"`
	Time  *time.Time `json:"time,omitempty"` // of the leader's wall clock
	Kind  string     `json:"kind"`           // command, noop, configuration, …
	What  []string   `json:"what,omitempty"`
	Wrong string     `json:"wrong,omitempty"` // decoding error
}

func logLineOf(e store.Entry) logLine {
	l := logLine{Index: e.Index, Term: e.Term, Kind: e.Kind, What: e.Servers}
	if e.Data == nil {
		return l
	}
	entry, err := fsm.Decode(e.Data)
	if err != nil {
		l.Wrong = err.Error()
		return l
	}
	l.addEntry(entry)
	return l
}

func (l *logLine) addEntry(entry fsm.Entry) {
	if entry.Wall != 0 {
		at := time.Unix(0, entry.Wall).UTC()
		l.Time = &at
	}
	for _, c := range entry.Commands {
		l.What = append(l.What, describeCommand(c))
	}
	for _, p := range entry.Placements {
		l.What = append(l.What, fmt.Sprintf("place %s on %s", p.Key, p.Node))
	}
	for _, u := range entry.Unplaced {
		l.What = append(l.What, fmt.Sprintf("no node for %s", u.Key))
	}
}

// describeCommand returns the name and subject of the command that is set in c.
func describeCommand(c fsm.Command) string {
	v := reflect.ValueOf(c)
	for i := range v.NumField() {
		f := v.Field(i)
		if name := v.Type().Field(i).Name; name != "Request" && f.Kind() == reflect.Pointer && !f.IsNil() {
			return strings.TrimSpace(snakeCase(name) + " " + commandSubject(f.Elem()))
		}
	}
	return "nothing"
}

var reportKinds = map[fsm.ReportKind]string{
	fsm.ReportRunning: "running", fsm.ReportEnded: "ended", fsm.ReportInitFailed: "init_failed",
	fsm.ReportHanging: "hanging", fsm.ReportMoved: "moved", fsm.ReportReadiness: "readiness",
}

func describeValue(value any) string {
	if kind, ok := value.(fsm.ReportKind); ok && reportKinds[kind] != "" {
		return reportKinds[kind]
	}
	return fmt.Sprint(value)
}

// commandSubject returns the key or names that a command refers to.
func commandSubject(v reflect.Value) string {
	if v.Kind() != reflect.Struct {
		return ""
	}
	var about []string
	for _, name := range []string{"Key", "Name", "Supervisor", "Node", "Leader", "Kind", "Reason", "Why"} {
		if f := v.FieldByName(name); f.IsValid() && !f.IsZero() {
			about = append(about, describeValue(f.Interface()))
		}
	}
	if spec := v.FieldByName("Spec"); spec.IsValid() {
		spec = reflect.Indirect(spec)
		for _, name := range []string{"Name", "ID"} {
			if spec.Kind() == reflect.Struct && spec.FieldByName(name).IsValid() {
				about = append(about, fmt.Sprint(spec.FieldByName(name).Interface()))
			}
		}
	}
	return strings.Join(about, " ")
}

func snakeCase(name string) string {
	var b strings.Builder
	for i, r := range name {
		if i > 0 && unicode.IsUpper(r) && !unicode.IsUpper(rune(name[i-1])) {
			b.WriteByte('_')
		}
		b.WriteRune(unicode.ToLower(r))
	}
	return b.String()
}
