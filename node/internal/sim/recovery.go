package sim

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"
	"github.com/supnode/supnode/fsm"
)

// recover creates a new cluster on one server from its disk or a backup (Q1, Q4). The others lose
// their disks and rejoin.
func (r *raftLog) recover(h *host, from *backup) bool {
	w := r.w
	if h.gone || h.proc == nil || !votes(r.conf, h.disk.id) || h.disk.epoch != r.epoch || r.joining() {
		return false
	}
	if from != nil && w.mutant.is("restored_by_raft") { // the leader dies before replicating it
		h.proc.rep.load(*from)
		h.proc.rep.epoch, h.proc.rep.pos = r.epoch, len(r.entries)
		return r.electAny(h.proc)
	}
	var b backup
	if from != nil {
		b = *from
	} else {
		b = r.stateOnDisk(&h.disk)
	}
	st, err := stateOptions.Restore(bytes.NewReader(b.data))
	if err != nil {
		w.fail("snapshot", "recover: %v", err)
	}
	if st.Cluster() == "" || st.Version() < 2 {
		return false
	}
	w.tracef("%s is recovered from epoch %d index %d", h.name, b.epoch, b.index)
	w.stats.Recoveries++
	for _, o := range w.hosts {
		if o != h && o.disk.runs && !o.gone {
			o.kill(-1)
			if !w.mutant.is("former_servers_go_on") { // a server that returns with its old disk exits and must be wiped (Q3)
				o.empty()
			}
			o.bootIn(w.between(500*millisecond, 3*second))
		}
	}
	h.kill(w.between(100*millisecond, 600*millisecond))
	w.clusters++
	w.disks++
	disk := fmt.Sprint("recovered", w.disks)
	id := raft.ServerID(string(h.name) + "/" + disk)
	err = st.Recover(fsm.Recovery{Cluster: fmt.Sprint("c", w.clusters), Node: h.name, ID: h.identity(), Raft: disk, Index: b.index + 1, Gen: h.gen, Wall: w.now})
	if err != nil {
		w.fail("Check", "recover: %v", err)
	}
	r.restartLog(b, b.index+1, st)
	r.conf, r.heard = []raft.Server{{ID: id, Address: raft.ServerAddress(id)}}, nil
	h.disk.id, h.disk.epoch, h.disk.has, h.disk.conf = id, r.epoch, 0, r.conf
	return true
}

// backups returns the backups that match the servers' current disks. Others must be restored on a
// single server (Q4).
func (r *raftLog) backups() (fit []backup) {
	for _, b := range r.snaps {
		st, err := stateOptions.Restore(bytes.NewReader(b.data))
		if err != nil {
			r.w.fail("snapshot", "restore: %v", err)
		}
		if !slices.ContainsFunc(r.w.hosts, func(h *host) bool {
			n := st.Node(h.name)
			return h.disk.runs && !h.gone && n != nil && n.ID != h.identity()
		}) {
			fit = append(fit, b)
		}
	}
	return fit
}

// stateOnDisk returns the state stored on a disk, including its newest entries.
func (r *raftLog) stateOnDisk(d *disk) backup {
	st, b := stateOptions.New(), backup{epoch: r.epoch}
	for _, s := range r.snaps {
		if s.epoch == d.epoch && s.pos <= d.has {
			b = s
		}
	}
	if b.data != nil {
		var err error
		if st, err = stateOptions.Restore(bytes.NewReader(b.data)); err != nil {
			r.w.fail("snapshot", "restore: %v", err)
		}
	}
	for ; b.pos < d.has; b.pos++ {
		if e := r.entries[b.pos]; e.data != nil {
			entry, err := fsm.Decode(e.data)
			if err != nil {
				r.w.fail("codec", "%v", err)
			}
			if !e.lapsed(entry) {
				st.Apply(e.index, r.w.mutant.entry(st, entry))
			}
		}
	}
	b.index, b.gen, b.data = st.Index(), st.Gen(), image(r.w, st)
	return b
}

// restartLog starts a new log from a state derived from b.
func (r *raftLog) restartLog(b backup, index uint64, st *fsm.State) {
	w := r.w
	r.epoch++
	r.entries, r.tails, r.lastLeader, r.hashes, r.seen, r.index = nil, nil, nil, map[int]uint64{}, 0, index
	r.snaps = append(r.snaps, backup{epoch: r.epoch, index: r.index, gen: st.Gen(), data: image(w, st)})
	w.forgetKeeps(st)
	for _, f := range w.ledger.order {
		f.lost = st.Child(f.key) == nil
	}
	w.ledger.restored(b)
	w.ledger.windows.restored(b, st)
}
