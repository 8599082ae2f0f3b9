package node

import (
	"context"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/internal/datadir/store"
)

// StartLocalOnDisk starts a local node that calls beforeWrite whenever it appends to its log.
func StartLocalOnDisk(t *testing.T, b actor.Behavior, beforeWrite func() error) *Node {
	t.Helper()
	cfg := localConfig(t.TempDir(), []actor.Behavior{b})
	cfg.wrapLog = func(l store.Log) store.Log { return hookedLog{l, beforeWrite} }
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	n, err := startLocal(ctx, cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close() })
	return n
}

type hookedLog struct {
	store.Log
	beforeWrite func() error
}

func (l hookedLog) StoreLogs(entries []*raft.Log) error {
	if err := l.beforeWrite(); err != nil {
		return err
	}
	return l.Log.StoreLogs(entries)
}
