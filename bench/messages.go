package main

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/supnode/supnode/bench/actors"
	"github.com/supnode/supnode/bench/report"
)

const (
	turns    = 21 // of each kind of talk
	talkFor  = 100 * time.Millisecond
	manyTalk = 64 // callers at once
)

// talk is one kind of messages.
type talk struct {
	what string
	actors.Talk
	peer string // what protoactor-go calls it
}

// messages measures G9 and G10. The lease plays no part in them.
func (b *bench) messages(ctx context.Context) (err error) {
	near, far := b.only.MatchString("G9"), b.only.MatchString("G10")
	if !near && !far {
		return nil
	}
	b.lease = leases[0]
	b.say("messages between actors")
	peer := b.startPeer(ctx)
	defer func() { err = errors.Join(err, peer.close()) }()
	return b.play(ctx, func(p *play, ctx context.Context) error {
		from, leader, err := p.follower(ctx)
		if err != nil {
			return err
		}
		if near {
			err = p.near(ctx, from, peer)
		}
		if far && err == nil {
			err = p.far(ctx, from, 3-from-leader, peer) // the other follower
		}
		return err
	})
}

// near measures G9: messages between actors of one node.
func (p *play) near(ctx context.Context, node int, peer *peer) error {
	b, pool := p.bench, p.pool(8, node)
	if err := p.fill(ctx, pool); err != nil {
		return err
	}
	for _, m := range []talk{
		{"G9 local cast, 1 → 1", actors.Talk{Talkers: 1, Casts: true}, "cast"},
		{"G9 local cast, 8 → 8", actors.Talk{Talkers: 8, Casts: true}, "casts"},
		{"G9 local call", actors.Talk{Talkers: 1}, "call"},
	} {
		s, err := p.turns(ctx, m, pool, node, node, peer)
		switch {
		case err != nil:
			return err
		case !m.Casts:
			b.goal(s.figure(m.what, "a channel"), s.toBare, "≤", 1.5, "× a channel's round trip")
		case s.toPeer > 0:
			b.goal(s.figure(m.what, "a channel"), s.toPeer, "≤", 1, "× protoactor-go")
		default:
			b.add(s.figure(m.what, "a channel"))
		}
	}
	return nil
}

// far measures G10: messages between actors of two nodes.
func (p *play) far(ctx context.Context, from, to int, peer *peer) error {
	b, pool := p.bench, p.pool(manyTalk, to)
	if err := p.fill(ctx, pool); err != nil {
		return err
	}
	addr, err := p.Listen(ctx, to)
	if err != nil {
		return err
	}
	for _, m := range []talk{
		{"G10 remote call", actors.Talk{Talkers: 1, Bare: addr}, "far call"},
		{fmt.Sprintf("G10 remote call, %d callers", manyTalk), actors.Talk{Talkers: manyTalk, Bare: addr}, "far calls"},
		{"G10 remote cast", actors.Talk{Talkers: 1, Casts: true, Bare: addr}, "far cast"},
	} {
		s, err := p.turns(ctx, m, pool, from, to, peer)
		switch f := s.figure(m.what, "bare TCP"); {
		case err != nil:
			return err
		case m.Casts:
			b.goal(f, s.toBare, "≤", 4, "× buffered TCP")
		case m.Talkers > 1:
			b.goal(f, float64(runtime.NumCPU())/s.cpu.Seconds(), "≥", 150_000, "/s by the CPU time of one")
		default:
			b.goal(f, s.toBare, "≤", 2.5, "× a ping-pong over TCP")
		}
	}
	return nil
}

// spoken is what came of one kind of talk.
type spoken struct {
	actors.Talked
	cpu            time.Duration // that both nodes spent on a message
	toBare, toPeer float64       // median of all turns; of a lone caller's calls, by their medians
}

// turns has a node talk to actors, to nobody's actors, and protoactor-go talk, in turns: what else the machine does meets all alike.
func (p *play) turns(ctx context.Context, m talk, pool actors.Pool, from, to int, peer *peer) (s spoken, err error) {
	p.bench.say(m.what)
	var toBare, toPeer []float64
	m.For = talkFor
	own := m.Talk
	own.Pool = pool
	for range turns {
		bare, err := p.Talk(ctx, from, m.Talk)
		if err != nil {
			return s, err
		}
		before := p.Spent(from, to)
		t, err := p.Talk(ctx, from, own)
		if err != nil {
			return s, err
		}
		s.cpu += p.Spent(from, to) - before
		each, err := peer.each(m.peer)
		if err != nil {
			return s, err
		}
		if each > 0 {
			toPeer = append(toPeer, float64(t.Each())/float64(each))
		}
		if len(t.Took) > 0 {
			toBare = append(toBare, t.Median()/bare.Median())
		} else {
			toBare = append(toBare, float64(t.Each())/float64(bare.Each()))
		}
		s.N += t.N
		s.For += t.For
		s.Took = append(s.Took, t.Took...)
	}
	s.cpu /= time.Duration(max(1, s.N))
	s.toBare, s.toPeer = median(toBare), median(toPeer)
	return s, nil
}

func median(all []float64) float64 {
	if len(all) == 0 {
		return 0
	}
	slices.Sort(all)
	return all[len(all)/2]
}

func (s *spoken) figure(what, bare string) report.Figure {
	f := report.Figure{What: what, PerSecond: s.PerSecond(), Spread: report.Of(s.Took), Beside: report.Over(s.toBare, 1, bare),
		Note: fmt.Sprintf("%v each, %v of CPU", s.Each(), s.cpu)}
	if s.toPeer > 0 {
		f.Beside = append(f.Beside, report.Over(s.toPeer, 1, "protoactor-go")...)
	}
	return f
}
