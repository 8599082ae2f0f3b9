package bootstrap

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/node/internal/peers"
	sup "github.com/supnode/supnode/supervisor"
)

// A server with an empty data_dir decides whether to bootstrap from its peers' responses.
func TestBootstrapDecision(t *testing.T) {
	t.Parallel()
	empty := func(id string) answer { return answer{Reply: Reply{Who: peers.WhoReply{New: true}, ID: id}} }
	down := answer{failure: "connection refused"}
	old := func(w peers.WhoReply) answer { return answer{Reply: Reply{Who: w}} } // an earlier version, or its data
	begun := func(f Founders) answer { return answer{Reply: Reply{Founders: f}} }
	led := func(ids ...raft.ServerID) answer {
		return answer{Reply: Reply{Who: peers.WhoReply{Sure: true, Known: true, ID: "c"}, IDs: ids}}
	}
	ledByName := func(ids ...raft.ServerID) answer {
		return answer{Reply: Reply{Who: peers.WhoReply{Sure: true}, IDs: ids}}
	}
	for _, c := range []struct {
		name         string
		me           sup.NodeName
		other, third answer // of the two others, by name
		want         *Decision
		says         string
	}{
		{"all are empty, the first one bootstraps", "n1", empty("b"), empty("c"), &Decision{Founders: Founders{"n1": "me", "n2": "b", "n3": "c"}}, ""},
		{"all are empty, another one waits for it", "n2", empty("a"), empty("c"), nil, "waiting for n1 to bootstrap"},
		{"one does not answer", "n1", empty("b"), down, nil, "n3 at h3:1: connection refused"},
		{"one does not reach it", "n1", empty("b"), answer{Reply: Reply{Who: peers.WhoReply{New: true}, ID: "c", Not: "no route"}}, nil, "n3 at h3:1: no route"},
		{"a peer bootstrapped with it", "n3", down, begun(Founders{"n1": "a", "n2": "b", "n3": "me"}), &Decision{Founders: Founders{"n1": "a", "n2": "b", "n3": "me"}}, ""},
		{"a peer bootstrapped with its previous disk", "n3", empty("a"), begun(Founders{"n1": "a", "n2": "b", "n3": "c"}), nil, "put the directory back"},
		{"two of three are emptied", "n3", empty("d"), answer{Reply: Reply{IDs: []raft.ServerID{"n1/a", "n2/b", "n3/c"}}}, nil, "`supnode raft recover`"},
		{"two emptied ones, and one that lags", "n1", empty("b"), old(peers.WhoReply{}), nil, "n3 at h3:1: it belongs to an existing cluster"},
		{"the leader of an older cluster knows another disk", "n1", down, old(peers.WhoReply{Known: true, ID: "a", Sure: true}), nil, "put the directory back"},
		{"the leader of an older cluster has never heard of it", "n1", down, old(peers.WhoReply{Sure: true}), &Decision{Founders: Founders{}}, ""},
		{"the others are empty and run an earlier version", "n3", old(peers.WhoReply{New: true}), old(peers.WhoReply{New: true}), &Decision{Founders: Founders{"n1": "", "n2": "", "n3": "me"}}, ""},
		{"the leader counts it among the servers", "n3", led("n1/a", "n2/b", "n3/c", "n3/me"), down, &Decision{Joins: true}, ""},
		{"the leader lists its previous disk", "n3", led("n1/a", "n2/b", "n3/c"), down, nil, "run `supnode servers replace n3`"},
		{"the cluster bootstrapped without it", "n3", led("n1/a", "n2/b"), down, &Decision{Agent: true}, ""},
		{"a first-release cluster lists it, but it never joined", "n3", ledByName("n1", "n2", "n3"), down, &Decision{Founders: Founders{}}, ""},
	} {
		cfg, answers := Config{Name: c.me}, map[sup.NodeName]answer{}
		said := []answer{c.other, c.third}
		for i := range 3 {
			s := peers.Server{Name: sup.NodeName(fmt.Sprintf("n%d", i+1)), Addr: fmt.Sprintf("h%d:1", i+1)}
			cfg.Servers = append(cfg.Servers, s)
			if s.Name != c.me {
				answers[s.Name], said = said[0], said[1:]
			}
		}
		got, why := decide(cfg, "me", answers)
		if !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: it is %+v, want %+v", c.name, got, c.want)
		}
		if !strings.Contains(why, c.says) {
			t.Errorf("%s: says %q, want %q in it", c.name, why, c.says)
		}
	}
}

// disk is a server's data directory in the model below.
type disk struct {
	id      string
	log     []int // the acknowledged writes that it holds; nil = empty
	with    Founders
	process *Bootstrapper // nil = down
	round   map[sup.NodeName]answer
}

// bootstrapModel models servers that start, crash, lose their disks and acknowledge writes in any order,
// using the real bootstrap decision or a mutant.
type bootstrapModel struct {
	rnd    *rand.Rand
	cfg    Config
	disks  map[sup.NodeName]*disk
	decide func(Config, string, map[sup.NodeName]answer) (*Decision, string)
	ids    int
	acked  []map[sup.NodeName]string // the disks that existed at each write
}

func (m *bootstrapModel) empty(name sup.NodeName) {
	m.ids++
	m.disks[name] = &disk{id: fmt.Sprint("disk", m.ids)}
}

func (m *bootstrapModel) start(d *disk) {
	d.process, d.round = &Bootstrapper{}, map[sup.NodeName]answer{}
	if d.with != nil {
		d.process.Finish(d.with)
	}
}

// ask makes a server query one peer, and decide once it has queried all.
func (m *bootstrapModel) ask(me peers.Server, to peers.Server) {
	d, other := m.disks[me.Name], m.disks[to.Name]
	if d.process == nil || d.with != nil || me == to {
		return
	}
	a := answer{failure: "it is down"}
	if other.process != nil {
		a = answer{Reply: other.process.Reply(other.id, me, peers.WhoReply{New: len(other.log) == 0})}
	}
	d.round[to.Name] = a
	if len(d.round) < len(m.cfg.Servers)-1 {
		return
	}
	cfg := m.cfg
	cfg.Name = me.Name
	silent := map[sup.NodeName]string{}
	for name, a := range d.round {
		silent[name] = a.failure
	}
	d.process.failures = silent
	if p, _ := m.decide(cfg, d.id, d.round); p != nil {
		d.with = p.Founders
		d.process.Finish(p.Founders)
	}
	d.round = map[sup.NodeName]answer{}
}

// write has a majority elect the one with the longest log, which acknowledges a write. It reports any
// lost write.
func (m *bootstrapModel) write() string {
	var voters []*disk
	for _, i := range m.rnd.Perm(len(m.cfg.Servers)) {
		if d := m.disks[m.cfg.Servers[i].Name]; d.process != nil && d.with != nil && len(voters) <= len(m.cfg.Servers)/2 {
			voters = append(voters, d)
		}
	}
	if len(voters) <= len(m.cfg.Servers)/2 {
		return ""
	}
	leader := slices.MaxFunc(voters, func(a, b *disk) int { return len(a.log) - len(b.log) })
	for write, on := range m.acked {
		kept := 0
		for name, id := range on {
			if m.disks[name].id == id {
				kept++
			}
		}
		if kept > len(m.cfg.Servers)/2 && !slices.Contains(leader.log, write) {
			return fmt.Sprintf("write %d is lost, though %d of %d servers have kept their disks", write, kept, len(m.cfg.Servers))
		}
	}
	now := map[sup.NodeName]string{}
	for name, d := range m.disks {
		now[name] = d.id
	}
	log := append(slices.Clone(leader.log), len(m.acked))
	m.acked = append(m.acked, now)
	for _, d := range voters {
		d.log = log
	}
	return ""
}

// play runs random events, then starts all servers without further faults. It returns any violation.
func (m *bootstrapModel) play(servers, steps int) string {
	m.disks = map[sup.NodeName]*disk{}
	for i := range servers {
		s := peers.Server{Name: sup.NodeName(fmt.Sprintf("n%d", i+1)), Addr: "h:1"}
		m.cfg.Servers = append(m.cfg.Servers, s)
		m.empty(s.Name)
	}
	emptied := false // after bootstrap
	any := func() peers.Server { return m.cfg.Servers[m.rnd.IntN(servers)] }
	for range steps {
		s := any()
		d := m.disks[s.Name]
		switch r := m.rnd.IntN(100); {
		case r < 8 && d.process == nil:
			m.start(d)
		case r < 10:
			d.process = nil
		case r < 12:
			for _, d := range m.disks {
				emptied = emptied || d.with != nil
			}
			m.empty(s.Name)
		case r < 20:
			if wrong := m.write(); wrong != "" {
				return wrong
			}
		default:
			m.ask(s, any())
		}
	}
	if emptied {
		return ""
	}
	for _, d := range m.disks {
		m.start(d)
	}
	for range 5 { // rounds: to be asked, to be reached, the first, the others
		for _, s := range m.cfg.Servers {
			for _, to := range m.cfg.Servers {
				m.ask(s, to)
			}
		}
	}
	for name, d := range m.disks {
		if d.with == nil {
			return fmt.Sprintf("%s never bootstraps, though all are up and none was emptied", name)
		}
	}
	return ""
}

// For any order of starts, crashes and disk losses during and after bootstrap, no acknowledged write
// is lost while a majority keep their disks. If no disk is lost, all servers eventually bootstrap.
func TestClusterBootstrapsOnce(t *testing.T) {
	t.Parallel()
	search := func(decide func(Config, string, map[sup.NodeName]answer) (*Decision, string)) string {
		for seed := range uint64(4000) {
			m := bootstrapModel{rnd: rand.New(rand.NewPCG(seed, 1)), decide: decide}
			if wrong := m.play(3+2*int(seed%2), 300); wrong != "" {
				return fmt.Sprintf("seed %d: %s", seed, wrong)
			}
		}
		return ""
	}
	if wrong := search(decide); wrong != "" {
		t.Error(wrong)
	}
	// Each mutant of the rule must lose a write or fail to bootstrap.
	for name, mutant := range map[string]func(Config, string, map[sup.NodeName]answer) (*Decision, string){
		"responding servers suffice": func(c Config, id string, answers map[sup.NodeName]answer) (*Decision, string) {
			answers = maps.Clone(answers)
			maps.DeleteFunc(answers, func(_ sup.NodeName, a answer) bool { return a.failure != "" })
			return decide(c, id, answers)
		},
		"initial voters are not checked": func(c Config, id string, answers map[sup.NodeName]answer) (*Decision, string) {
			answers = maps.Clone(answers)
			for name, a := range answers {
				a.Founders = nil
				answers[name] = a
			}
			return decide(c, id, answers)
		},
		"initial voters match by name": func(c Config, id string, answers map[sup.NodeName]answer) (*Decision, string) {
			for _, a := range answers {
				if a.Founders != nil {
					return &Decision{Founders: a.Founders}, ""
				}
			}
			return decide(c, id, answers)
		},
	} {
		if search(mutant) == "" {
			t.Errorf("mutant %q lives", name)
		}
	}
}
