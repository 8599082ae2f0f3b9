package replica

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
)

const (
	// StallInterval is how long applying one entry may take before it is reported, and the time
	// between further reports.
	StallInterval = 10 * time.Second
	// maxDescribed bounds the commands that DescribeEntry lists.
	maxDescribed = 8
	// panicPrefix precedes the index in the panic of an entry.
	panicPrefix = "apply log entry "
)

// WatchStalls calls report at every interval for which f has been applying the same entry, until
// stop is closed. It takes no lock, because a stalled entry holds that of the state.
func WatchStalls(f interface{ Applying() *raft.Log }, interval time.Duration, stop <-chan struct{}, report func(*raft.Log, time.Duration)) {
	const samples = 5 // per interval
	tick := time.NewTicker(interval / samples)
	defer tick.Stop()
	var last *raft.Log
	for n := 0; ; n++ {
		select {
		case <-stop:
			return
		case <-tick.C:
		}
		switch entry := f.Applying(); {
		case entry == nil || entry != last:
			last, n = entry, 0
		case n%samples == 0:
			report(entry, time.Duration(n/samples)*interval)
		}
	}
}

// DescribeEntry lists the commands of an entry and their targets, client requests first. It omits
// specs, which may hold secrets.
func DescribeEntry(entry *raft.Log) string {
	e, err := fsm.Decode(entry.Data)
	if err != nil {
		return err.Error()
	}
	var requests, others []string
	for i := range e.Commands {
		c, list := &e.Commands[i], &others
		if c.Request != nil {
			list = &requests
		}
		if len(*list) <= maxDescribed {
			if text := describeCommand(c); !slices.Contains(*list, text) {
				*list = append(*list, text)
			}
		}
	}
	all := append(requests, others...)
	switch {
	case len(all) == 0:
		return "no command"
	case len(all) > maxDescribed:
		return fmt.Sprintf("%s, ... (%d commands)", strings.Join(all[:maxDescribed], ", "), len(e.Commands))
	}
	return strings.Join(all, ", ")
}

func describeCommand(c *fsm.Command) string {
	name, k := "empty command", c.Concerns()
	for field, value := range reflect.ValueOf(*c).Fields() {
		if field.Name != "Request" && !value.IsZero() {
			name = field.Name
		}
	}
	if c.Report != nil {
		k = c.Report.Key
	}
	return strings.TrimRight(name+" "+k.String(), " /")
}

// logFailedEntry tells the operator which entry cannot be applied, and how to recover.
func logFailedEntry(log hclog.Logger, message string, entry *raft.Log, args ...any) {
	remedy := fmt.Sprintf("if all servers fail at this entry, stop them and run `supnode raft recover DATA_DIR --before %d`", entry.Index)
	log.Error(message, slices.Concat([]any{"index", entry.Index, "command", DescribeEntry(entry)}, args, []any{"remedy", remedy})...)
}

func (a *applier) logStall(entry *raft.Log, elapsed time.Duration) {
	logFailedEntry(a.Logger(), "applying a log entry has stalled", entry, "elapsed", elapsed)
}

// logPanic must be deferred. The panic continues, because the state is half modified and must not be
// served.
func (a *applier) logPanic() {
	p := recover()
	if p == nil {
		return
	}
	if entry := a.Applying(); entry != nil {
		logFailedEntry(a.Logger(), "applying a log entry panicked", entry, "error", p)
		p = fmt.Sprintf(panicPrefix+"%d (%s): %v", entry.Index, DescribeEntry(entry), p) // logging may be disabled
	}
	panic(p)
}

// PanickedEntry returns the index of the entry that has caused a crash with the given trace, or 0.
func PanickedEntry(trace string) (index uint64) {
	_, rest, _ := strings.Cut(trace, "panic: "+panicPrefix)
	_, _ = fmt.Sscanf(rest, "%d", &index) // it fails if there is none
	return index
}
