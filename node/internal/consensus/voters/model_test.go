package voters

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/machine"
)

// The model: Raft as hashicorp/raft votes and replicates, over disks that are cut off, lag, reboot
// and are emptied, while an operator adds, replaces and removes servers. Configuration changes come
// from the real decision code or a mutant of it.

// line is an entry of a modelled log.
type line struct {
	term  int
	write int           // 0 = none
	conf  []raft.Server // nil = none
}

// voterDisk is a server. An emptied disk is a different server.
type voterDisk struct {
	id     raft.ServerID
	log    []line
	term   int
	voted  raft.ServerID
	leads  int // the term that it leads; 0 = none
	commit int
	runs   bool // Raft runs on it
	up     bool
	side   int // side of the network partition
}

func (d *voterDisk) conf() []raft.Server {
	for i := len(d.log) - 1; i >= 0; i-- {
		if d.log[i].conf != nil {
			return d.log[i].conf
		}
	}
	return nil
}

// settled reports whether a leader may change the configuration: the last one and an entry of its term are committed.
func (d *voterDisk) settled() bool {
	for _, l := range d.log[min(d.commit, len(d.log)):] {
		if l.conf != nil {
			return false
		}
	}
	return d.leads != 0 && d.leads == d.term && d.commit > 0 && d.commit <= len(d.log) && d.log[d.commit-1].term == d.leads
}

func suffrage(conf []raft.Server, id raft.ServerID) (in, votes bool) {
	for _, s := range conf {
		if s.ID == id {
			return true, s.Suffrage == raft.Voter
		}
	}
	return false, false
}

// rules selects the variant of the model.
type rules struct {
	next      func([]Found) (Move, map[raft.ServerID]string)
	mayRemove func([]Found, raft.ServerID) string
	sameID    bool // an emptied disk keeps its previous identity
}

type memberships struct {
	rules
	rnd    *rand.Rand
	disks  []*voterDisk // disks currently in use
	ids    int
	writes int
	acked  []line // every committed entry: clients and configurations rely on it
	led    map[int]raft.ServerID
	joined int // moves that were made
	wrong  string
	stuck  bool // a majority is up, and Raft elects nobody (package replica, Facts)
}

func (m *memberships) disk(name sup.NodeName) *voterDisk {
	for _, d := range m.disks {
		if rpc.NodeOf(d.id) == name {
			return d
		}
	}
	return nil
}

// reach returns the disk with the given ID if the sender can reach it. A Raft connection names its
// target ID.
func (m *memberships) reach(from *voterDisk, id raft.ServerID) *voterDisk {
	for _, d := range m.disks {
		if d.id == id && d.up && d.runs && d.side == from.side {
			return d
		}
	}
	return nil
}

func (m *memberships) newDisk(name sup.NodeName) *voterDisk {
	m.ids++
	return &voterDisk{id: raft.ServerID(fmt.Sprintf("%s/%d", name, m.ids)), up: true}
}

// elect runs an election for a server and returns any violation by the resulting leader.
func (m *memberships) elect(c *voterDisk) string {
	conf := c.conf()
	if _, votes := suffrage(conf, c.id); !c.up || !c.runs || !votes || c.leads != 0 && c.leads == c.term {
		return ""
	}
	c.term++
	c.voted, c.leads = c.id, 0
	got, all := 0, 0
	for _, s := range conf {
		if s.Suffrage != raft.Voter {
			continue
		}
		all++
		if s.ID == c.id || m.vote(c, m.reach(c, s.ID)) {
			got++
		}
	}
	if got <= all/2 {
		return ""
	}
	if other, led := m.led[c.term]; led {
		return fmt.Sprintf("%s and %s both lead term %d", other, c.id, c.term)
	}
	m.led[c.term], c.leads = c.id, c.term
	for i, committed := range m.acked {
		if i >= len(c.log) || c.log[i].term != committed.term || c.log[i].write != committed.write {
			return fmt.Sprintf("%s leads term %d and lacks entry %d of term %d, which was acknowledged", c.id, c.term, i, committed.term)
		}
	}
	c.log = append(slices.Clone(c.log), line{term: c.term})
	return ""
}

func (m *memberships) vote(c, d *voterDisk) bool {
	if d == nil {
		return false
	}
	conf := d.conf()
	in, votes := suffrage(conf, c.id)
	if len(conf) > 0 && !in || c.term < d.term {
		return false
	}
	if c.term > d.term {
		d.term, d.voted, d.leads = c.term, "", 0
	}
	if len(conf) > 0 && !votes || d.voted != "" && d.voted != c.id {
		return false
	}
	if last, own := lastTerm(c.log), lastTerm(d.log); last < own || last == own && len(c.log) < len(d.log) {
		return false
	}
	d.voted = c.id
	return true
}

func lastTerm(log []line) int {
	if len(log) == 0 {
		return 0
	}
	return log[len(log)-1].term
}

// replicate has a leader send its log, all of it or a part, and commits what a majority has.
func (m *memberships) replicate(l *voterDisk, whole bool) {
	if l.leads == 0 || l.leads != l.term { // it just stepped down
		return
	}
	for _, s := range l.conf() {
		d := m.reach(l, s.ID)
		if d == nil || d == l {
			continue
		}
		if d.term > l.term {
			l.term, l.voted, l.leads = d.term, "", 0
			return
		}
		if d.term < l.term {
			d.term, d.voted = l.term, ""
		}
		d.leads = 0
		same := 0
		for same < min(len(d.log), len(l.log)) && d.log[same].term == l.log[same].term {
			same++
		}
		upTo := len(l.log)
		if !whole {
			upTo = same + m.rnd.IntN(len(l.log)-same+1)
		}
		if upTo > same { // keep the entries that do not conflict
			d.log = slices.Clone(l.log[:upTo])
		}
	}
	for i := len(l.log); i > l.commit && l.log[i-1].term == l.leads; i-- {
		have, all := 0, 0
		for _, s := range l.conf() {
			if s.Suffrage == raft.Voter {
				all++
				if d := m.reach(l, s.ID); d != nil && len(d.log) >= i && d.log[i-1].term == l.leads {
					have++
				}
			}
		}
		if have > all/2 {
			l.commit = i
			for k := range min(i, len(m.acked)) {
				if m.acked[k].term != l.log[k].term {
					m.wrong = fmt.Sprintf("%s of term %d commits another entry %d, with %v, than was acknowledged", l.id, l.leads, k, l.conf())
				}
			}
			if i > len(m.acked) {
				m.acked = slices.Clone(l.log[:i])
			}
			return
		}
	}
}

// look returns the leader's view of its servers.
func (m *memberships) look(l *voterDisk) (all []Found) {
	for _, s := range l.conf() {
		is := Found{Server: s}
		if d := m.reach(l, s.ID); d == nil || d.term != l.term || len(d.log) < len(l.log) || d.log[len(l.log)-1].term != lastTerm(l.log) {
			is.Not = "it is down, or lags"
		}
		all = append(all, is)
	}
	return all
}

func (m *memberships) change(l *voterDisk, change func([]raft.Server) []raft.Server) {
	l.log = append(slices.Clone(l.log), line{term: l.leads, conf: change(slices.Clone(l.conf()))})
}

func (m *memberships) drop(l *voterDisk, id raft.ServerID) {
	m.change(l, func(c []raft.Server) []raft.Server {
		return slices.DeleteFunc(c, func(s raft.Server) bool { return s.ID == id })
	})
}

// admit adds the disk that a node has now, as an operator asks for with add or replace.
func (m *memberships) admit(l, d *voterDisk) {
	if in, _ := suffrage(l.conf(), d.id); !in && l.settled() {
		m.change(l, func(c []raft.Server) []raft.Server { return append(c, raft.Server{ID: d.id, Suffrage: raft.Nonvoter}) })
	}
}

// tend runs the leader's next join step, inviting new servers first.
func (m *memberships) tend(l *voterDisk) {
	if !l.settled() {
		return
	}
	for _, s := range l.conf() {
		if d := m.disk(rpc.NodeOf(s.ID)); d.id == s.ID && d.up && d.side == l.side {
			d.runs = true
		}
	}
	next, _ := m.next(m.look(l))
	switch {
	case next.Vote != "":
		m.joined++
		m.change(l, func(c []raft.Server) []raft.Server {
			c[slices.IndexFunc(c, func(s raft.Server) bool { return s.ID == next.Vote })].Suffrage = raft.Voter
			return c
		})
	case next.Remove != "":
		m.drop(l, next.Remove)
	}
}

func (m *memberships) leaders() (all []*voterDisk) {
	for _, d := range m.disks {
		if d.up && d.leads != 0 && d.leads == d.term {
			all = append(all, d)
		}
	}
	return all
}

// play runs random events, then brings all servers up and replaces the emptied ones. It returns any
// violation.
func (m *memberships) play(steps int) string {
	m.led = map[int]raft.ServerID{}
	var begin []raft.Server
	for i := range 5 {
		d := m.newDisk(sup.NodeName(fmt.Sprintf("n%d", i+1)))
		m.disks = append(m.disks, d)
		if i < 3 {
			begin, d.runs = append(begin, raft.Server{ID: d.id}), true
		}
	}
	for _, d := range m.disks[:3] {
		d.log = []line{{term: 1, conf: begin}}
	}
	for range steps {
		i := m.rnd.IntN(len(m.disks))
		d := m.disks[i]
		leaders := m.leaders()
		r := m.rnd.IntN(100)
		switch {
		case r < 8:
			if wrong := m.elect(d); wrong != "" {
				return wrong
			}
		case r < 12:
			if d.up = !d.up; !d.up {
				d.leads, d.commit = 0, 0
			}
		case r < 15:
			d.side = 1 - d.side
		case r < 18:
			for _, d := range m.disks {
				d.side, d.up = 0, true
			}
		case r < 19 && !d.up:
			emptied := m.newDisk(rpc.NodeOf(d.id))
			if m.sameID {
				emptied.id, emptied.runs = d.id, true
			}
			m.disks[i] = emptied
		case len(leaders) == 0:
		default:
			l := leaders[m.rnd.IntN(len(leaders))]
			switch {
			case r < 35:
				m.writes++
				l.log = append(slices.Clone(l.log), line{term: l.leads, write: m.writes})
			case r < 40:
				m.admit(l, d)
			case r < 43 && l.settled():
				if _, votes := suffrage(l.conf(), d.id); d != l && (!votes || m.mayRemove(m.look(l), d.id) == "") {
					m.drop(l, d.id)
				}
			case r < 55:
				m.tend(l)
			default:
				m.replicate(l, m.rnd.IntN(3) > 0)
			}
		}
	}
	return m.recover()
}

// recover starts and connects all servers and readmits the emptied ones. If a majority of voters kept
// their disks, a leader must emerge and every node must become a server.
func (m *memberships) recover() string {
	for _, d := range m.disks {
		d.side, d.up = 0, true
	}
	for range 60 {
		for _, i := range m.rnd.Perm(len(m.disks)) { // as random timeouts do
			if len(m.leaders()) == 0 {
				if wrong := m.elect(m.disks[i]); wrong != "" {
					return wrong
				}
			}
		}
		for _, l := range m.leaders() {
			m.replicate(l, true)
			m.tend(l)
			m.replicate(l, true)
			for _, d := range m.disks {
				m.admit(l, d)
				m.replicate(l, true)
			}
		}
	}
	newest := slices.MaxFunc(m.disks, func(a, b *voterDisk) int {
		if a, b := lastTerm(a.log), lastTerm(b.log); a != b {
			return a - b
		}
		return len(a.log) - len(b.log)
	})
	have, all := 0, 0
	for _, s := range newest.conf() {
		if s.Suffrage == raft.Voter {
			all++
			if m.reach(newest, s.ID) != nil {
				have++
			}
		}
	}
	if have <= all/2 {
		return "" // a majority lost its disks
	}
	if leaders := m.leaders(); len(leaders) != 1 {
		for _, s := range newest.conf() {
			if d := m.reach(newest, s.ID); d != nil {
				if _, votes := suffrage(d.conf(), newest.id); !votes { // a server rejects a candidate that it does not yet know as a voter
					m.stuck = true
					return ""
				}
			}
		}
		return fmt.Sprintf("%d of %d voters have their disks and all is up, and there are %d leaders", have, all, len(leaders))
	}
	if conf := newest.conf(); len(conf) != len(m.disks) || slices.ContainsFunc(conf, func(s raft.Server) bool { return Joins(conf, s) || m.reach(newest, s.ID) == nil }) {
		return fmt.Sprintf("the joins never finish: %v", conf)
	}
	return ""
}

// However servers lag, reboot, or are partitioned, emptied, added, replaced and removed, no term has
// two leaders, no leader lacks an acknowledged entry, and all nodes end up as servers. An interrupted
// change combined with a disk loss may leave a majority leaderless; the join rules ensure that it
// takes both.
func TestMembershipChangesLoseNoWrites(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	search := func(r rules) (wrong string, joined, stuck int) {
		for seed := range uint64(1500) {
			m := memberships{rules: r, rnd: rand.New(rand.NewPCG(seed, 2))}
			if wrong := cmp.Or(m.play(600), m.wrong); wrong != "" {
				return fmt.Sprintf("seed %d: %s", seed, wrong), joined, stuck
			}
			if joined += m.joined; m.stuck {
				stuck++
			}
		}
		return "", joined, stuck
	}
	right := rules{next: Next, mayRemove: MayRemove}
	wrong, joined, stuck := search(right)
	if wrong != "" {
		t.Error(wrong)
	}
	if joined < 1500 || stuck > 15 {
		t.Errorf("%d servers got a vote, and %d runs ended without a leader", joined, stuck)
	}
	emptied := right
	emptied.sameID = true
	if wrong, _, _ := search(emptied); wrong == "" {
		t.Error("the mutant in which an emptied disk keeps its identity lost no entry")
	}
}
