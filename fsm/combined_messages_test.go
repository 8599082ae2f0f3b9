package fsm

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

var _ = addFeature(combinedFeature{actions: []action{
	onChild(4, placedChild, func(g *scenario, c *Child) *Command {
		k := &Checkpoint{Key: c.Key, Inc: c.Inc, Seq: g.s.index, OnlyAlarms: true}
		for i := range g.rng.IntN(3) {
			to := oneOf(g, c.Key, key(appName, "alice"), oneOf(g, g.slots(anyChild)...).Key)
			k.Sends = append(k.Sends, Send{Name: fmt.Sprint(g.s.index, ".", i), To: to, Create: g.oneIn(2), Data: []byte("message")})
		}
		if m, _ := g.s.NextMessage(c.Key); m != nil {
			k.Handled = &Handled{From: m.From, Name: m.Send.Name, Error: oneOf(g, "", "declined")}
		}
		return &Command{Checkpoint: k}
	}),
	{1, func(g *scenario) *Command {
		all := slices.Collect(g.s.Messages(""))
		if len(all) == 0 {
			return nil
		}
		m := oneOf(g, all...)
		return &Command{Checkpoint: &Checkpoint{Key: m.From, Cancel: m.Send.Name}}
	}},
}, invariant: messagesSurvive})

// messagesSurvive checks that only its recipient or an operator removes a message, and that the next
// message of a recipient is the oldest from its sender. A purge deletes only what cannot be
// delivered (saved-state.md, Durable messages), except in earlier formats. Not judged: a purge in an
// entry with several commands.
func messagesSurvive(g *scenario, e Entry) func(Applied) {
	before := slices.Collect(g.s.Messages(""))
	return func(Applied) {
		for _, m := range before {
			removes := func(c Command) bool {
				k := c.Checkpoint
				receivable := g.canReceive(m.Send.To) && len(e.Commands) == 1 && g.s.has(feature.SavedState)
				purges := c.PurgeSupervisor != nil && within(m.From.Supervisor, c.PurgeSupervisor.Name) && !receivable
				return purges || k != nil && (k.Key == m.From && k.Cancel == m.Send.Name ||
					k.Key == m.Send.To && k.Handled != nil && *k.Handled == Handled{From: m.From, Name: m.Send.Name})
			}
			if g.s.messages.get(m.From, m.Send.Name) == nil && !slices.ContainsFunc(e.Commands, removes) {
				g.Fatalf("message %s of %s is lost", m.Send.Name, m.From)
			}
		}
		counts := map[sup.Key]int{}
		for m := range g.s.Messages("") {
			counts[m.Send.To]++
			if next, _ := g.s.NextMessage(m.Send.To); next.From == m.From && (next.Seq > m.Seq || g.s.StatusOf(m).Next.IsZero() == (next == m)) {
				g.Fatalf("messages %s and %s of %s are out of order", next.Send.Name, m.Send.Name, m.From)
			}
		}
		for k, count := range g.s.Recipients() {
			if count != counts[k] {
				g.Fatalf("%s has %d messages; counted %d", k, counts[k], count)
			}
		}
	}
}

// canReceive reports whether the worker k exists, is retained, or is declared by a running or stopped supervisor.
func (g *scenario) canReceive(k sup.Key) bool {
	if c := g.s.Child(k); c != nil {
		return !c.IsSupervisor()
	}
	t := cmp.Or(g.s.trees.Get(TopLevel(k.Supervisor)), &tree{})
	if slices.ContainsFunc(slices.Collect(t.removed.keys()), func(d *detachedCheckpoint) bool { return d.Key == k }) {
		return true
	}
	if t.manifest() == nil {
		return false
	}
	spec := specsOnPath(t.manifest(), k)[0]
	return spec != nil && spec.Supervisor == nil
}

var _ = addFeature(combinedFeature{invariant: onlyMessagesDelaySubtrees})

// onlyMessagesDelaySubtrees checks the cause of a sub-supervisor's delay, which State.Check cannot know.
func onlyMessagesDelaySubtrees(g *scenario, e Entry) func(Applied) {
	mayBeDelayed := keySet{}
	for _, c := range g.slots(anyChild) {
		mayBeDelayed[c.Key] = c.IsSupervisor() && c.NotBefore != 0 || g.s.messages.inboxes.Get(c.Key) != nil
	}
	for _, c := range e.Commands {
		if c.Checkpoint != nil {
			for _, send := range c.Checkpoint.Sends {
				mayBeDelayed[send.To] = true
			}
		}
	}
	return func(Applied) {
		for _, c := range g.slots((*Child).IsSupervisor) {
			if c.NotBefore != 0 && !c.Due && !mayBeDelayed[c.Key] {
				g.Fatalf("the sub-supervisor %s is delayed", c.Key)
			}
		}
	}
}
