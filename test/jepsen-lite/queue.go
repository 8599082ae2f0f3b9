package main

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/nemesis"
)

// Typical duration of a round, and of starting and stopping a cluster.
const (
	roundTime   = 4 * time.Second
	clusterTime = 3 * time.Second
)

// estimateDuration estimates the duration of a fault on a new cluster.
func estimateDuration(f nemesis.Fault) time.Duration { return clusterTime + roundTime + f.Work }

// faultQueue orders faults randomly. It runs one of each family before a second of any, and all
// faults before repeating one.
type faultQueue struct {
	all, left []nemesis.Fault
	rand      *rand.Rand
	used      map[string]bool
}

func newFaultQueue(faults []nemesis.Fault, seed uint64) *faultQueue {
	d := &faultQueue{all: faults, rand: rand.New(rand.NewPCG(seed, 2)), used: map[string]bool{}}
	d.shuffle()
	return d
}

// shuffle puts all faults back.
func (d *faultQueue) shuffle() {
	d.left = nil
	families := map[string][]nemesis.Fault{}
	var names []string
	for _, f := range d.all {
		if families[f.Family()] == nil {
			names = append(names, f.Family())
		}
		families[f.Family()] = append(families[f.Family()], f)
	}
	d.rand.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	for len(d.left) < len(d.all) {
		for _, n := range names {
			if some := families[n]; len(some) > 0 {
				i := d.rand.IntN(len(some))
				d.left = append(d.left, some[i])
				families[n] = slices.Delete(some, i, i+1)
			}
		}
	}
}

// next returns the first fault that fits, reshuffling if necessary. ok is false if no fault fits.
func (d *faultQueue) next(fits func(nemesis.Fault) bool) (f nemesis.Fault, ok bool) {
	if f, ok = d.take(fits); !ok && slices.ContainsFunc(d.all, fits) {
		d.shuffle()
		return d.take(fits)
	}
	return f, ok
}

// take removes the first remaining fault that fits.
func (d *faultQueue) take(fits func(nemesis.Fault) bool) (f nemesis.Fault, ok bool) {
	i := slices.IndexFunc(d.left, fits)
	if i < 0 {
		return f, false
	}
	f = d.left[i]
	d.left = slices.Delete(d.left, i, i+1)
	d.used[f.Name] = true
	return f, true
}

// families returns the number of fault families.
func (d *faultQueue) families() int {
	names := map[string]bool{}
	for _, f := range d.all {
		names[f.Family()] = true
	}
	return len(names)
}

// unplayed are the faults that have not been used.
func (d *faultQueue) unplayed() (names []string) {
	for _, f := range d.all {
		if !d.used[f.Name] {
			names = append(names, f.Name)
		}
	}
	return names
}
