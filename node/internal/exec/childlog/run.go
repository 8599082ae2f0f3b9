package childlog

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/guardian"
	sup "github.com/supnode/supnode/supervisor"
)

// runStream reads the attempts of one run, each from its node.
type runStream struct {
	from    Source
	key     sup.Key
	q       Query
	refresh func(context.Context) (sup.Run, error)
	run     sup.Run
	place   place // in the attempt being read; earlier incarnations are done
	printed bool  // that attempt has produced output
	pending []Piece
	idle    bool // wait and refresh the run before the next read
}

// OfRun reads the output of a run of a scheduled child. current returns the run's record.
func OfRun(ctx context.Context, from Source, k sup.Key, q Query, current func(context.Context) (sup.Run, error)) (Reader, error) {
	run, err := current(ctx)
	if err != nil {
		return nil, err
	}
	s := runStream{from: from, key: k, q: q, refresh: current, run: run}
	if q.After != "" {
		s.place, err = parsePlace(q.After)
		s.printed = s.place.Cursor != nil
		return &s, err
	}
	counted := s
	counted.q.Follow = false
	return lastLines(ctx, q.Lines, &counted, &s)
}

// Next implements Reader.
func (s *runStream) Next(ctx context.Context) (Piece, error) {
	for len(s.pending) == 0 {
		if s.idle {
			if !poll.Sleep(ctx, pauseFor) {
				return Piece{}, ctx.Err()
			}
			run, err := s.refresh(ctx)
			if err != nil {
				return Piece{}, err
			}
			s.run, s.idle = run, false
		}
		if !s.advance(ctx) {
			if !s.q.Follow || s.run.Status != sup.RunActive {
				return Piece{}, cmp.Or(ctx.Err(), io.EOF)
			}
			s.idle = true
			return Piece{}, nil
		}
	}
	piece := s.pending[0]
	s.pending = s.pending[1:]
	return piece, nil
}

// advance reads a page of the first unfinished attempt. It returns false if nothing is left for now.
func (s *runStream) advance(ctx context.Context) bool {
	for i, a := range s.run.LoggedAttempts() {
		inc := sup.IncarnationOf(a.Incarnation)
		if inc.Less(s.place.Inc) || s.q.Node != "" && s.q.Node != a.Node {
			continue
		}
		if inc != s.place.Inc {
			s.place, s.printed = place{Inc: inc}, false
		}
		s.place.Node = a.Node
		page, err := s.from.Read(ctx, a.Node, guardian.LogRead{Key: s.key, Only: &inc, From: s.place.Cursor, Times: s.q.Times})
		s.place.Cursor = cmp.Or(page.Next, s.place.Cursor)
		ended := a.EndedAt != nil || s.run.Status != sup.RunActive
		if page.Lost && (ended || len(page.Data) > 0) {
			s.note("some output of attempt %d was removed from the log on node %s by rotation", i+1, a.Node)
		}
		if len(page.Data) > 0 {
			s.pending = append(s.pending, Piece{Data: page.Data, Node: a.Node, Incarnation: a.Incarnation, After: s.place.String()})
			s.printed = true
		}
		switch {
		case ctx.Err() != nil:
			return false
		case page.More || len(page.Data) > 0:
			return true
		case !ended && s.q.Follow:
			return false
		case err != nil:
			s.note("cannot read attempt %d: %s", i+1, reason(err))
		case page.Next == nil && ended:
			s.note("the log on node %s has no output of attempt %d", a.Node, i+1)
		}
		s.finish(i+1, a)
		return true
	}
	return false
}

// finish says how an attempt ended, and moves past it.
func (s *runStream) finish(number int, a sup.RunAttempt) {
	if !s.printed && a.Output != "" {
		s.note("the history kept the last lines of attempt %d", number)
		s.pending = append(s.pending, Piece{Data: []byte(a.Output + "\n"), Node: a.Node, Incarnation: a.Incarnation})
	}
	if a.Cause != "" {
		s.note("attempt %d on node %s ended: %s", number, a.Node, cmp.Or(a.Detail, a.Cause))
	}
	if a.BackgroundKilled {
		s.note("the background processes of attempt %d were killed when its command exited", number)
	}
	s.place.Inc.Index++
	s.place.Cursor, s.printed = nil, false
}

func (s *runStream) note(format string, args ...any) {
	s.pending = append(s.pending, Piece{Note: fmt.Sprintf(format, args...)})
}
