package main

import (
	"context"
	"fmt"
	"time"

	"github.com/supnode/supnode/bench/report"
	"github.com/supnode/supnode/test/jepsen-lite/history"
)

// together measures G14: commands that one manifest starts beside the same forks by hand, and one that crashes beside a bare start.
func (b *bench) together(ctx context.Context) error {
	b.say(fmt.Sprintf("%d bare process starts at once", commands))
	var took []time.Duration
	for i := range bareRounds {
		d, err := b.launch(fmt.Sprintf("bare-all-%d", i), commands)
		if err != nil {
			return err
		}
		took = append(took, d)
	}
	f := b.add(report.Figure{What: fmt.Sprintf("%d bare forks, one after another → the last record", commands), Spread: report.Of(took)})
	bare := f.Spread.P50
	return b.on(ctx, "loopback", func(ctx context.Context, s *stage) error {
		b.say(fmt.Sprintf("G14: a manifest of %d commands", commands))
		var took []time.Duration
		for range rounds {
			began := history.Now()
			p, lives, err := s.fill(ctx, commands, "round_robin")
			if err != nil {
				return err
			}
			last := began
			for _, l := range newest(lives) {
				last = max(last, l.Start)
			}
			took = append(took, last.Sub(began))
			if err := p.empty(ctx); err != nil {
				return err
			}
		}
		spread := report.Of(took)
		b.goal(report.Figure{What: fmt.Sprintf("G14 one manifest of %d commands → the last start record", commands), Spread: spread},
			spread.P50/bare, "≤", 1.3, "× the same forks by hand")
		return nil
	}, b.crash)
}
