package replica

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

func commandEntry(t *testing.T, index uint64, commands ...fsm.Command) *raft.Log {
	t.Helper()
	b, err := fsm.Encode(fsm.Entry{Commands: commands}, 1)
	if err != nil {
		t.Fatal(err)
	}
	return &raft.Log{Index: index, Type: raft.LogCommand, Data: b}
}

type applyingFunc func() *raft.Log

func (f applyingFunc) Applying() *raft.Log { return f() }

func TestStalledEntryIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := &fsm.StartChild{Supervisor: "shop", Spec: &sup.ChildSpec{ID: "web", Args: sup.Args("secret")}}
		stalled := commandEntry(t, 42, fsm.Command{Tick: &fsm.Tick{}}, fsm.Command{Request: &fsm.Request{Key: "k"}, StartChild: start})
		began := time.Now()
		applying := func() *raft.Log {
			switch elapsed := time.Since(began); {
			case elapsed < time.Minute:
				return nil
			case elapsed < 2*time.Minute:
				return &raft.Log{} // busy, but with a new entry each time
			}
			return stalled
		}
		var out strings.Builder
		stop := make(chan struct{})
		time.AfterFunc(2*time.Minute+StallInterval*5/2, func() { close(stop) })
		WatchStalls(applyingFunc(applying), StallInterval, stop, (&applier{FSM: fsm.Options{}.NewFSM(hclog.New(&hclog.LoggerOptions{Output: &out}), nil)}).logStall)
		for want, n := range map[string]int{"\n": 2, `index=42 command="StartChild shop/web, Tick"`: 2, "elapsed=20s": 1, "--before 42": 2, "secret": 0} {
			if strings.Count(out.String(), want) != n {
				t.Errorf("want %q %d times in:\n%s", want, n, &out)
			}
		}
	})
}

func TestPanickingEntryIsLogged(t *testing.T) {
	var out strings.Builder
	a := &applier{
		FSM:   fsm.Options{}.NewFSM(hclog.New(&hclog.LoggerOptions{Output: &out}), nil),
		usage: newLogUsage(), work: make(chan func(), 1),
	}
	a.ApplyBatch([]*raft.Log{commandEntry(t, 1, fsm.Command{Tick: &fsm.Tick{}}), commandEntry(t, 2, fsm.Command{})})
	defer func() {
		if p := fmt.Sprint(recover()); !strings.Contains(p, "entry 2 (empty command)") {
			t.Errorf("panic: %s", p)
		}
		if !strings.Contains(out.String(), `index=2 command="empty command"`) {
			t.Errorf("log: %s", &out)
		}
	}()
	(<-a.work)()
}

func TestLargeEntryIsDescribedBriefly(t *testing.T) {
	commands := slices.Repeat([]fsm.Command{{}}, 1000)
	for i := range commands {
		commands[i].Report = &fsm.Report{Key: sup.Key{Supervisor: "pool", Child: sup.NthChild(uint64(i))}}
	}
	got := DescribeEntry(commandEntry(t, 1, commands...))
	if !strings.HasSuffix(got, "Report pool/child_7, ... (1000 commands)") {
		t.Error(got)
	}
}

func TestPanickedEntryIsFoundInATrace(t *testing.T) {
	for trace, want := range map[string]uint64{
		"panic: oops [recovered]\n\tpanic: " + panicPrefix + "42 (Tick): oops\n\ngoroutine 1": 42,
		"panic: oops\n\ngoroutine 1": 0,
	} {
		if got := PanickedEntry(trace); got != want {
			t.Errorf("PanickedEntry(%q) = %d, want %d", trace, got, want)
		}
	}
}
