package access

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/auth"
	"github.com/supnode/supnode/internal/feature"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/service"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/expect"
)

// A snapshot can be older than a revocation, and even than the import.
func TestSnapshotDoesNotReplaceAnUnreadableCopy(t *testing.T) {
	t.Parallel()
	s := &Service{
		host: &service.Host{Peers: &peers.Client{Port: &rpc.Port{}}, Log: hclog.NewNullLogger()},
		path: filepath.Join(t.TempDir(), CopyFile),
	}
	expect.NoError(t, os.WriteFile(s.path, []byte("{"), 0o600))
	s.load()

	state := fsm.New()
	for i, cmd := range []fsm.Command{
		{Bootstrap: &fsm.Bootstrap{Cluster: "c", Version: int(feature.StoredTokens)}},
		{Request: &fsm.Request{Key: "k"}, ChangeTokens: &fsm.ChangeTokens{Import: []fsm.Token{{Name: "laptop", Role: sup.RoleAdmin, SHA256: auth.Hash("laptop")}}}},
	} {
		state.Apply(uint64(i+1), fsm.Entry{Commands: []fsm.Command{cmd}})
		s.Update(state, true)
		if now := s.stored.Load(); now == nil || len(now.List.Tokens) > 0 {
			t.Fatalf("the snapshot of entry %d put tokens into effect: %+v", i+1, now)
		}
	}
	s.Update(state, false)
	if list := s.stored.Load().List; len(list.Tokens) != 1 {
		t.Errorf("after a committed entry, the tokens are %+v", list)
	}
}
