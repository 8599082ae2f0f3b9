package fsm

import sup "github.com/supnode/supnode/supervisor"

// editLog remembers the top-level supervisors whose trees were edited last, so that a reader can update what it
// has derived from them. It never affects Apply.
type editLog struct {
	names [256]sup.Name // a ring
	count uint64
	rev   uint64 // the transaction that added the last name
}

// add notes an edit in the tree that contains supervisor n.
func (l *editLog) add(n sup.Name, rev uint64) {
	const size = uint64(len(l.names))
	if top := TopLevel(n); l.rev != rev || l.names[(l.count-1)%size] != top {
		l.names[l.count%size], l.count, l.rev = top, l.count+1, rev
	}
}

// since returns the trees that were edited after the log had the given count. complete is false if it has
// forgotten some.
func (l *editLog) since(count uint64) (trees map[sup.Name]bool, complete bool) {
	const size = uint64(len(l.names))
	if l.count-count > size {
		return nil, false
	}
	trees = map[sup.Name]bool{}
	for i := count; i < l.count; i++ {
		trees[l.names[i%size]] = true
	}
	return trees, true
}
