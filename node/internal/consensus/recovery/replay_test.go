package recovery

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
)

// stallingFSM blocks at entry 3 until release is closed.
type stallingFSM struct {
	release  chan struct{}
	applying atomic.Pointer[raft.Log]
	applied  []uint64
}

func (f *stallingFSM) Applying() *raft.Log { return f.applying.Load() }

func (f *stallingFSM) Apply(entry *raft.Log) any {
	f.applying.Store(entry)
	defer f.applying.Store(nil)
	if entry.Index == 3 {
		<-f.release
		return nil
	}
	f.applied = append(f.applied, entry.Index)
	return nil
}

func TestReplayKeepsEverythingBeforeStalledEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, tick := raft.NewInmemStore(), fsm.Command{Tick: &fsm.Tick{}}
		stop := fsm.Command{Request: &fsm.Request{Key: "k"}, StopSupervisor: &fsm.StopSupervisor{Name: "shop"}}
		for i, c := range []fsm.Command{tick, stop, tick, tick, stop} {
			b, err := fsm.Encode(fsm.Entry{Commands: []fsm.Command{c}}, 1)
			if err = errors.Join(err, log.StoreLog(&raft.Log{Index: uint64(i + 1), Term: 1, Data: b})); err != nil {
				t.Fatal(err)
			}
		}
		servers := raft.Configuration{Servers: []raft.Server{{ID: "n2"}}}
		if err := log.StoreLog(&raft.Log{Index: 6, Term: 2, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(servers)}); err != nil {
			t.Fatal(err)
		}

		stalled := &stallingFSM{release: make(chan struct{})}
		defer close(stalled.release)
		ctx, interrupt := context.WithCancel(t.Context())
		defer interrupt()
		var warning string
		err := (&Replay{FSM: stalled, Salvage: true, Warn: func(w string) { warning = w; interrupt() }}).Run(ctx, log)
		if !errors.Is(err, context.Canceled) || !strings.Contains(warning, "entry 3 (Tick)") || !strings.Contains(warning, "--before 3") {
			t.Errorf("error %v, warning %q", err, warning)
		}

		f := new(stallingFSM)
		r := Replay{FSM: f, Before: 3}
		if err := r.Run(t.Context(), log); err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(f.applied, []uint64{1, 2}) || r.Index != 6 || r.Term != 2 || len(r.Servers.Servers) != 1 {
			t.Errorf("applied %v; result %+v", f.applied, r)
		}
		if want := []string{"entry 3 is discarded: Tick", "entry 5 is discarded: StopSupervisor shop"}; !slices.Equal(r.Losses, want) {
			t.Errorf("losses: %q", r.Losses)
		}

		for want, r := range map[string]Replay{"the log ends at entry 6": {Before: 7}, "already includes entry 2": {Before: 2, Index: 2}} {
			if err := r.Run(t.Context(), log); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %s", err, want)
			}
		}
	})
}
