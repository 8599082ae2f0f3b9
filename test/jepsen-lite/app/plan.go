package app

import (
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"time"
)

// A class says when a step may be taken.
type class int

const (
	fault      class = iota // overlaps with other faults
	seamless                // an action that must fail no request on a healthy cluster; also taken during faults
	isolated                // like seamless, but taken only on a healthy cluster
	disruptive              // a procedure with documented downtime, which begins on a healthy cluster and must succeed
)

// A scope says which hosts a step hits.
type scope int

const (
	noHost scope = iota
	oneHost
	databaseHost
	spareHost // neither the leader nor the database's host
	allHosts
)

// A Step is a fault, or an action of the operator.
type Step struct {
	Name, About string
	class       class
	scope       scope
	// run returns once the step is over. It is called for each host of the scope, or once with nil.
	run func(w *world, h *host, hold time.Duration) error
}

// Steps lists all faults and actions.
var Steps = slices.Concat(faults, actions, drills)

// Select returns the names of the steps in a comma-separated list of names, prefixes and patterns. An entry
// that begins with - removes its steps.
func Select(list string) (names []string, err error) {
	for entry := range strings.SplitSeq(list, ",") {
		want, remove := strings.CutPrefix(entry, "-")
		exact, matched := slices.ContainsFunc(Steps, func(s Step) bool { return s.Name == want }), false
		for _, s := range Steps {
			if like, _ := path.Match(want, s.Name); like || want == "all" || !exact && strings.HasPrefix(s.Name, want+"-") {
				matched, names = true, slices.DeleteFunc(names, func(name string) bool { return name == s.Name })
				if !remove {
					names = append(names, s.Name)
				}
			}
		}
		if !matched {
			return nil, fmt.Errorf("unknown fault %q; --help lists them", want)
		}
	}
	if len(names) == 0 {
		return nil, fmt.Errorf("--faults %s selects nothing", list)
	}
	return names, nil
}

// A move is a step with its random choices.
type move struct {
	Step
	target      int // 0 is the database's host, 1 the leader, and the rest count the hosts
	delay, hold time.Duration
}

// A round takes the calm moves one by one on a healthy cluster, and then the moves of the storm together.
type round struct{ calm, storm []move }

const (
	// lastingHold outlasts the time within which an outage must be reported.
	lastingHold = 140 * time.Second
	// One storm in lastingEvery lasts that long, and one round in disruptEvery has a disruptive procedure.
	// Another has an isolated one.
	lastingEvery, disruptEvery = 6, 3
)

// A planner deals the steps of each class from a shuffled deck, so that none is repeated before all were taken.
// Its rounds depend only on the options.
type planner struct {
	Options
	random *rand.Rand
	decks  map[class][]Step
	dealt  map[string]bool
	rounds int
}

func newPlanner(o Options) *planner {
	return &planner{Options: o, random: rand.New(rand.NewPCG(o.Seed, 0)), decks: map[class][]Step{}, dealt: map[string]bool{}}
}

func (p *planner) complete() bool { return len(p.dealt) == len(p.Steps) }

// deal returns up to n different moves of a class.
func (p *planner) deal(c class, n int) (moves []move) {
	deck := p.decks[c]
	if len(deck) == 0 {
		deck = slices.DeleteFunc(slices.Clone(Steps), func(s Step) bool {
			return s.class != c || !slices.Contains(p.Steps, s.Name) || p.Time == 0 && p.dealt[s.Name]
		})
		p.random.Shuffle(len(deck), func(i, j int) { deck[i], deck[j] = deck[j], deck[i] })
	}
	n = min(n, len(deck))
	p.decks[c] = deck[n:]
	for _, s := range deck[:n] {
		p.dealt[s.Name] = true
		moves = append(moves, p.choose(s))
	}
	return moves
}

func (p *planner) choose(s Step) move {
	m := move{Step: s, target: p.random.IntN(5), delay: p.upTo(8 * time.Second), hold: p.Hold}
	if m.hold == 0 {
		m.hold = 2*time.Second + p.upTo(25*time.Second)
	}
	return m
}

func (p *planner) upTo(d time.Duration) time.Duration {
	return time.Duration(p.random.Int64N(int64(d)))
}

func (p *planner) next() round {
	p.rounds++
	r := round{calm: p.deal(seamless, 1), storm: p.deal(fault, 2+p.random.IntN(2))}
	if p.Hold == 0 && p.rounds%lastingEvery == lastingEvery-2 {
		for i := range r.storm {
			r.storm[i].hold += lastingHold
		}
	}
	if p.Time != 0 && len(r.calm) > 0 && len(r.storm) > 0 && p.random.IntN(2) == 0 {
		r.storm = append(r.storm, p.choose(r.calm[0].Step))
	}
	switch p.rounds % disruptEvery {
	case 0:
		r.calm = append(r.calm, p.deal(disruptive, 1)...)
	case 1:
		r.calm = append(r.calm, p.deal(isolated, 1)...)
	}
	return r
}
