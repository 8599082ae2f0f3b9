package store

import (
	"cmp"
	"encoding/json"

	"github.com/hashicorp/raft"
)

// Position identifies a log entry.
type Position struct{ Term, Index uint64 }

// Before reports whether a log that ends at p is less recent than one that ends at q.
func (p Position) Before(q Position) bool {
	return cmp.Or(cmp.Compare(p.Term, q.Term), cmp.Compare(p.Index, q.Index)) < 0
}

// lostKey holds the result of Store.Lost.
var lostKey = []byte("LostEntries")

// Lost returns the last entry that Open has ever discarded because of a gap before it, or the zero
// value. The server may have acknowledged that entry, so it must not help to elect a server whose log
// ends before it, including itself.
func (s *Store) Lost() Position { return s.lost }

func loadLost(log Log) (p Position, err error) {
	b, err := log.Get(lostKey)
	if keyNotFound(err) {
		return p, nil
	}
	if err == nil {
		err = json.Unmarshal(b, &p)
	}
	return p, err
}

// reinstalled reports whether the two newest snapshots are copies of one that a leader sent. Earlier
// versions deleted the entries after a snapshot when they installed it again, and later appended
// behind the gap (hashicorp/raft issue 697). Any other gap means that files were removed.
func reinstalled(metas []*raft.SnapshotMeta) bool {
	return len(metas) > 1 && metas[0].Term == metas[1].Term && metas[0].Index == metas[1].Index &&
		len(metas[0].Configuration.Servers) > 1
}

// discardAfterGap empties a log that does not continue the newest snapshot. The leader sends the
// entries again.
func discardAfterGap(o Options, log Log) error {
	first, err := log.FirstIndex()
	if err != nil {
		return err
	}
	last, err := log.LastIndex()
	if err != nil {
		return err
	}
	var entry raft.Log
	if err := log.GetLog(last, &entry); err != nil {
		return err
	}
	lost, err := loadLost(log)
	if err != nil {
		return err
	}
	if end := (Position{entry.Term, last}); lost.Before(end) {
		lost = end
	}
	b, _ := json.Marshal(lost) // cannot fail
	if err := log.Set(lostKey, b); err != nil {
		return err
	}
	o.Logger.Warn("discarding Raft log entries that follow a gap; the leader will send them again", "first", first, "last", last)
	return log.DeleteRange(first, last)
}
