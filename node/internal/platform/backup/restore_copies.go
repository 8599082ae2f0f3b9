package backup

import (
	"context"
	"fmt"
	"slices"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// An operator agrees to lose a volume's later writes in a situation, such as the loss of its host. A plan therefore
// records the copies, and a restore gives up if they have changed.

// listAttempts bounds the surveys of listVolumes.
const listAttempts = 3

// listVolumes asks again if a node that is up has not reported its bound copy. A copy that only seems
// lost would change the plan's ID, and a confirmed restore would be refused.
func (l leader) listVolumes(ctx context.Context) (list []sup.VolumeInfo, err error) {
	unreported := func(v sup.VolumeInfo) bool {
		isBound := func(c sup.VolumeCopy) bool { return c.ID == v.Copy && c.Node == v.Node }
		return v.Copy != "" && !slices.ContainsFunc(v.Copies, isBound) && !l.isDown(v.Node)
	}
	for range listAttempts {
		list, err = l.config.Volumes.List(ctx)
		if err != nil || !slices.ContainsFunc(list, unreported) {
			break
		}
	}
	return list, err
}

// holdings says where the data of a volume is.
type holdings struct {
	bound  string
	usable []heldCopy // the copies on nodes that answer, except retired and staged ones
	// version is the volume's while its bound copy is lost. Each start changes it, so it also reveals a host that
	// has returned, served and left again.
	version uint64
	hostUp  bool // the node of the bound copy has a lease, although it may not answer
}

type heldCopy struct {
	id   string
	node sup.NodeName
}

func holdingsOf(s *fsm.State, list []sup.VolumeInfo, k sup.Key) holdings {
	v := s.Volume(k)
	h := holdings{bound: v.Copy, version: v.Version}
	if n := s.Node(v.Node); n != nil {
		h.hostUp = n.Live()
	}
	for _, info := range list {
		if info.Supervisor != k.Supervisor || info.Name != k.Child {
			continue
		}
		for _, c := range info.Copies {
			isBound := c.ID == v.Copy && c.Node == v.Node
			if isBound {
				h.version = 0
			}
			if isBound || c.State == sup.CopyActive {
				h.usable = append(h.usable, heldCopy{c.ID, c.Node})
			}
		}
	}
	return h
}

// checkCopies fails if the copies of a volume are no longer those of the plan. list describes the volumes now.
func (p *planner) checkCopies(s *fsm.State, list []sup.VolumeInfo) error {
	for _, d := range p.downloads {
		if change := p.holdings[d.Key].changeTo(holdingsOf(s, list, d.Key), s); change != "" {
			return fmt.Errorf("volume %s has changed since the restore was planned: %s. No volume was replaced; "+
				"check `supnode volumes list` and the data, and repeat the restore if you still want it", d.Key, change)
		}
	}
	return nil
}

// changeTo describes how now differs from h, or returns "".
func (h holdings) changeTo(now holdings, s *fsm.State) string {
	if now.bound != h.bound {
		return "it is bound to another copy"
	}
	for _, c := range now.usable {
		if !slices.Contains(h.usable, c) {
			return fmt.Sprintf("its copy %s on %s is usable again, and may have writes that the backup lacks", c.id, c.node)
		}
	}
	for _, c := range h.usable {
		// A node that is up may just be too busy with the download to list its copies.
		if n := s.Node(c.node); !slices.Contains(now.usable, c) && (n == nil || !n.Live()) {
			return fmt.Sprintf("node %s, which has its copy %s, is down", c.node, c.id)
		}
	}
	if now.hostUp && !h.hostUp {
		return "the node that had its data is up again"
	}
	if h.version != 0 && now.version != h.version {
		return "a child has started on its copy, which may have writes that the backup lacks"
	}
	return ""
}
