package node

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/bundle"
	"github.com/supnode/supnode/node/identity"
	"github.com/supnode/supnode/node/internal/consensus/bootstrap"
	"github.com/supnode/supnode/node/internal/consensus/replica"
	"github.com/supnode/supnode/node/store"
)

// maxLoadTime is half of the lease that covers a restart in place.
const maxLoadTime = 15 * time.Second

// checkStoredData loads what Start would load, while the previous binary still uses it. A failure after
// the execve would kill the node's commands.
func (c Config) checkStoredData() error {
	hadRaft, err := identity.Check(c.DataDir, c.Name)
	if err != nil {
		return err
	}
	if err := bundle.CheckStore(filepath.Join(c.DataDir, bundle.StoreDir)); err != nil {
		return fmt.Errorf("open the bundle store: %w", err)
	}
	dir := filepath.Join(c.DataDir, identity.RaftDir)
	switch _, err := os.Stat(store.Path(dir)); {
	case !hadRaft && !c.voter():
		return nil
	case errors.Is(err, os.ErrNotExist) && len(c.Servers) == 1: // it would found another cluster
		return fmt.Errorf("cluster.servers lists only this node, which is an agent; list the servers, and promote it with `supnode servers add %s`", c.Name)
	case errors.Is(err, os.ErrNotExist):
		return nil
	}
	began := time.Now()
	if err := loadRaftData(dir); err != nil {
		return err
	}
	if took := time.Since(began); took > maxLoadTime {
		return fmt.Errorf("loading %s took %s, which leaves too little of the lease; try again when the host is less busy", dir, took.Round(time.Second))
	}
	return nil
}

// loadRaftData needs no retry of its own. store.Open repeats a load that a write has disturbed, and the
// newest snapshot is deleted only after two more have been taken.
func loadRaftData(dir string) error {
	st, err := store.Open(store.Options{Dir: dir, Verify: fsm.Verify, Fatal: func(error) {}, DryRun: true})
	if err != nil {
		return err
	}
	defer st.Close()
	_, err1 := replica.HasLog(st)
	_, err2 := replica.LoadMembership(st.Stable())
	_, err3 := bootstrap.LoadFounders(st.Stable())
	snapshots, err4 := st.Snapshots().List()
	if err := errors.Join(err1, err2, err3, err4); err != nil || len(snapshots) == 0 {
		return err
	}
	meta, content, err := st.Snapshots().Open(snapshots[0].ID)
	if err == nil {
		defer content.Close()
		err = replica.VerifySnapshot(content, meta.Index)
	}
	if err != nil {
		return fmt.Errorf("cannot load snapshot %s in %s: %w", snapshots[0].ID, dir, err)
	}
	return nil
}
