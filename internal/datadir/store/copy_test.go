package store

import (
	"context"
	"io"
	"os"
	"sync"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
	"go.etcd.io/bbolt"
)

// openLive opens a store with 1000 entries. write appends more.
func openLive(t *testing.T) (o Options, live *Store, write func(entries int)) {
	o = Options{Dir: t.TempDir(), Fatal: func(err error) { t.Error(err) }}
	live, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { live.Close() })
	var last uint64
	write = func(n int) {
		batch := make([]*raft.Log, n)
		for i := range batch {
			last++
			batch[i] = &raft.Log{Index: last, Term: 1, Data: make([]byte, 1000)}
		}
		if err := live.Log().StoreLogs(batch); err != nil {
			t.Error(err)
		}
	}
	write(1000)
	return o, live, write
}

// interruptedReader calls interrupt before one of its reads.
type interruptedReader struct {
	io.ReaderAt
	readsLeft int
	interrupt func()
}

func (r *interruptedReader) ReadAt(p []byte, at int64) (int, error) {
	if r.readsLeft--; r.readsLeft == -1 {
		r.interrupt()
	}
	return r.ReaderAt.ReadAt(p, at)
}

func TestAppendsBetweenAnyTwoReadsLeaveTheCopyComplete(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	o, live, write := openLive(t)
	path := Path(o.Dir)
	in, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	for reads := range 40 { // until the walk has passed the first leaves
		for commits := 2; commits <= 3; commits++ { // the second reuses the pages that the first has freed
			want, _ := live.Log().LastIndex()
			pages := &interruptedReader{in, reads, func() {
				for range commits {
					write(1)
				}
			}}
			copied, err := bbolt.Open(path, 0, &bbolt.Options{ReadOnly: true, OpenFile: func(string, int, os.FileMode) (*os.File, error) {
				return copyTree(path, in, pages)
			}})
			if err != nil {
				t.Fatal(err)
			}
			_ = copied.View(func(tx *bbolt.Tx) error {
				if logs := tx.Bucket([]byte("logs")); logs == nil || uint64(logs.Stats().KeyN) < want {
					t.Errorf("after %d commits behind read %d, the copy lacks some of %d entries", commits, reads, want)
				}
				return nil
			})
			copied.Close()
		}
	}
}

func TestDryRunLoadsALogThatIsBeingWritten(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	o, live, write := openLive(t)
	write(4000)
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
		idle, _ := live.Log().LastIndex()
		var before uint64
		await.True(t, "the log grows", func() bool {
			before, _ = live.Log().LastIndex()
			return before > idle
		})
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
