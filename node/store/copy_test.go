package store

import (
	"context"
	"sync"
	"testing"

	"github.com/hashicorp/raft"
)

func TestDryRunLoadsALogThatIsBeingWritten(t *testing.T) {
	o := Options{Dir: t.TempDir(), Fatal: func(err error) { t.Error(err) }}
	live, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	defer live.Close()
	var last uint64
	write := func(n int) {
		batch := make([]*raft.Log, n)
		for i := range batch {
			last++
			batch[i] = &raft.Log{Index: last, Term: 1, Data: make([]byte, 1000)}
		}
		if err := live.Log().StoreLogs(batch); err != nil {
			t.Error(err)
		}
	}
	write(5000)
	ctx, stop := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stop()
	writer.Go(func() {
		for ctx.Err() == nil {
			write(1)
		}
	})
	o.DryRun = true
	for range 10 {
		before, _ := live.Log().LastIndex()
		copied, err := Open(o)
		if err != nil {
			t.Fatal(err)
		}
		if got, _ := copied.Log().LastIndex(); got < before {
			t.Errorf("the copy ends at %d, the log at %d", got, before)
		}
		if err := copied.Log().DeleteRange(1, 10); err != nil {
			t.Error(err)
		}
		copied.Close()
	}
	if first, _ := live.Log().FirstIndex(); first != 1 {
		t.Errorf("a change of the copy made the log begin at %d", first)
	}
}
