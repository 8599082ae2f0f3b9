package childlog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/internal/textutil"
	"github.com/supnode/supnode/node/internal/guardian"
	sup "github.com/supnode/supnode/supervisor"
)

// pauseFor is the delay after a poll that returned immediately without data.
const pauseFor = 250 * time.Millisecond

// stream reads a child's log from the node where it runs or last ran. It buffers at most one page.
type stream struct {
	from   Source
	key    sup.Key
	q      Query
	notes  []string
	held   *Piece // returned after the pending notes
	drain  bool   // the child moved or was removed; finish this node's log first
	gone   bool   // the child was removed
	pause  bool   // sleep before the next poll
	lost   bool   // the node is unreachable
	gaps   bool   // a gap was reported and the reader has not caught up
	ended  bool   // the child's exit has been reported
	wanted int    // requested lines that the latest incarnation did not supply
	next   Record
	place  place
	begins bool // read from where place.Inc begins, not the last lines
}

// New reads the log of a child whose record is rec.
func New(from Source, k sup.Key, q Query, rec Record) (Reader, error) {
	s, err := newStream(from, k, q)
	switch {
	case err != nil:
		return nil, err
	case q.After != "":
		return s, nil
	}
	if s.place = (place{Node: q.Node, Inc: rec.Inc}); s.place.Node == "" {
		s.place.Node = rec.where()
	}
	s.ended = rec.Node == ""
	if q.Node == "" && s.place.Node != "" {
		s.wanted = q.Lines
	}
	return s, nil
}

// Ended reads the log of a removed child on q.Node.
func Ended(from Source, k sup.Key, q Query) (Reader, error) {
	s, err := newStream(from, k, q)
	if err != nil {
		return nil, err
	}
	s.drain, s.gone = true, true
	return s, nil
}

func newStream(from Source, k sup.Key, q Query) (*stream, error) {
	s := &stream{from: from, key: k, q: q, place: place{Node: q.Node}}
	if q.After != "" {
		at, err := parsePlace(q.After)
		if err != nil {
			return nil, err
		}
		s.place, s.begins = at, at.Cursor == nil
		s.ended = q.NoWait // or every poll would repeat the note that the child is down
	}
	return s, nil
}

// lastExit formats the last exit as a suffix for a note.
func (r Record) lastExit() string {
	if r.Exit == "" {
		return ""
	}
	return "; last exit: " + r.Exit
}

// where returns the node whose log is read.
func (r Record) where() sup.NodeName {
	if r.Node != "" {
		return r.Node
	}
	return r.Last
}

// Next implements Reader.
func (s *stream) Next(ctx context.Context) (Piece, error) {
	for {
		if err := s.rest(ctx); err != nil {
			return Piece{}, err
		}
		if len(s.notes) > 0 {
			note := s.notes[0]
			s.notes = s.notes[1:]
			return Piece{Note: note}, nil
		}
		if s.held != nil {
			piece := *s.held
			s.held = nil
			return piece, nil
		}
		if s.place.Node == "" { // it has not run yet
			if !s.q.Follow || s.gone {
				return Piece{}, io.EOF
			}
			s.pollChild(ctx)
			s.pause = s.place.Node == ""
			if s.pause && len(s.notes) == 0 {
				return s.piece(Piece{}), nil
			}
			continue
		}
		page, err := s.read(ctx)
		switch {
		case ctx.Err() != nil:
			return Piece{}, ctx.Err()
		case err != nil && !s.q.Follow:
			return Piece{}, err
		case err != nil:
			s.unreachable(ctx, err)
			if len(s.notes) == 0 {
				return s.piece(Piece{}), nil
			}
			continue
		}
		if s.take(ctx, page); s.held != nil || page.More || len(s.notes) > 0 {
			continue
		}
		if s.noteOtherNodes(ctx); len(s.notes) > 0 {
			continue
		}
		if !s.q.Follow {
			return Piece{}, io.EOF
		}
		if s.drain {
			if s.gone {
				return Piece{}, io.EOF
			}
			s.move()
			continue
		}
		if s.pollChild(ctx); len(s.notes) == 0 && !s.drain {
			return s.piece(Piece{}), nil
		}
	}
}

// rest sleeps if a pause is pending.
func (s *stream) rest(ctx context.Context) error {
	if !s.pause {
		return ctx.Err()
	}
	s.pause = false
	poll.Sleep(ctx, pauseFor)
	return ctx.Err()
}

func (s *stream) piece(p Piece) Piece {
	if s.place.Node != "" {
		p.After = s.place.String()
	}
	return p
}

func (s *stream) note(format string, args ...any) {
	s.notes = append(s.notes, fmt.Sprintf(format, args...))
}

func (s *stream) read(ctx context.Context) (guardian.LogPage, error) {
	q := guardian.LogRead{Key: s.key, From: s.place.Cursor, Lines: s.q.Lines, Since: s.q.SinceMilli(), Times: s.q.Times}
	if s.begins && q.From == nil {
		inc := s.place.Inc
		q.Begin = &inc
	}
	if s.q.Follow && !s.drain && !s.q.NoWait {
		q.Wait = Wait
	}
	began := time.Now()
	p, err := s.from.Read(ctx, s.place.Node, q)
	// A node with too many waiting readers answers immediately.
	s.pause = q.Wait > 0 && err == nil && len(p.Data) == 0 && !p.Lost && time.Since(began) < pauseFor
	return p, err
}

// take advances the stream by a page.
func (s *stream) take(ctx context.Context, p guardian.LogPage) {
	if s.lost {
		s.lost = false
		s.note("node %s is reachable again", s.place.Node)
	}
	if p.Lost && !s.gaps { // if rotation outpaces the reader, every page follows a gap
		s.note("some output of %s is missing here: its log on node %s was rotated or removed before it was read", s.key, s.place.Node)
	}
	s.gaps = p.More && (s.gaps || p.Lost)
	if p.Next != nil {
		s.place.Cursor = p.Next
	}
	if len(p.Data) == 0 && s.place.Inc.IsZero() {
		// An idle child's record has no incarnation. Without this one, every earlier run on another
		// node would count as missed.
		s.place.Inc = p.Incarnation
	}
	if len(p.Data) > 0 {
		if !p.Incarnation.Less(s.place.Inc) {
			s.wanted -= bytes.Count(p.Data, []byte("\n"))
		}
		s.began(ctx, p.Incarnation)
		piece := s.piece(Piece{Data: p.Data, Split: p.Split, Stderr: p.Stderr, Node: s.place.Node, Incarnation: s.place.Inc.Token()})
		s.held = &piece
	}
}

// noteOtherNodes adds a one-time note naming other nodes that may hold earlier output.
func (s *stream) noteOtherNodes(ctx context.Context) {
	if s.wanted <= 0 {
		return
	}
	s.wanted = 0
	if others := s.from.Others(ctx, s.key, s.place.Node); len(others) > 0 {
		s.note("%s also ran on %s; for earlier output run: supnode logs %s %s --node %s",
			s.key, textutil.List(others), s.key.Supervisor, s.key.Child, others[0])
	}
}

// began announces that the following output is from another incarnation.
func (s *stream) began(ctx context.Context, inc sup.Incarnation) {
	if !s.place.Inc.Less(inc) {
		return
	}
	known := s.place.Inc
	if s.place.Inc, s.ended = inc, false; known.IsZero() || !s.q.Follow {
		return
	}
	exit := ""
	if rec, err := s.from.Child(ctx, s.key, true); err == nil && rec.Inc == inc {
		exit = rec.lastExit()
	}
	s.note("%s restarted on node %s, incarnation %d%s", s.key, s.place.Node, inc.Token(), exit)
}

// unreachable handles an unresponsive node, whose child will soon run elsewhere.
func (s *stream) unreachable(ctx context.Context, err error) {
	if !s.lost {
		s.lost = true
		s.note("%s; waiting for the node to return or the child to move", reason(err))
	}
	s.pause = true
	s.pollChild(ctx)
	switch {
	case s.gone:
		s.place.Node = ""
	case s.drain:
		s.note("the last output from that node may be missing")
		s.move()
	}
}

func reason(err error) string {
	if p, ok := errors.AsType[*sup.Problem](err); ok && p.Detail != "" {
		return p.Detail
	}
	return err.Error()
}

// pollChild refreshes the child's record. Errors are ignored because the next poll retries.
func (s *stream) pollChild(ctx context.Context) {
	rec, err := s.from.Child(ctx, s.key, true)
	var p *sup.Problem
	switch {
	case errors.As(err, &p) && (p.Code == sup.CodeChildNotFound || p.Code == sup.CodeSupervisorNotFound):
		if rec, err = s.from.Child(ctx, s.key, false); errors.As(err, &p) &&
			(p.Code == sup.CodeChildNotFound || p.Code == sup.CodeSupervisorNotFound) {
			s.note("%s was removed: it was terminated or its supervisor stopped", s.key)
			s.drain, s.gone = true, true
			return
		}
	}
	if err != nil {
		return
	}
	s.notice(s.withMissedRun(ctx, rec))
}

// withMissedRun fills in the node and incarnation of a run that began and ended on another node
// between two polls, as short jobs do. Only that node's log still knows the incarnation.
func (s *stream) withMissedRun(ctx context.Context, rec Record) Record {
	if rec.Node != "" || rec.Last == "" || rec.Last == s.place.Node || s.q.Node != "" {
		return rec
	}
	later := s.place.Inc
	later.Index++
	if p, err := s.from.Read(ctx, rec.Last, guardian.LogRead{Key: s.key, Begin: &later}); err == nil && len(p.Data) > 0 {
		rec.Node, rec.Inc = rec.Last, p.Incarnation
	}
	return rec
}

// notice handles changes in the child's record.
func (s *stream) notice(rec Record) {
	if rec.Node == "" {
		if !s.ended {
			s.ended = true
			s.note("%s is %s%s", s.key, rec.Status, rec.lastExit())
		}
		return
	}
	switch {
	case s.place.Node == "":
		s.next = rec
		s.move()
	case rec.Node == s.place.Node && s.place.Inc.Less(rec.Inc):
		s.note("%s restarted on node %s, incarnation %d%s", s.key, rec.Node, rec.Inc.Token(), rec.lastExit())
		s.place.Inc, s.ended = rec.Inc, false
	case rec.Node != s.place.Node && s.q.Node == "" && s.place.Inc.Less(rec.Inc):
		s.next, s.drain = rec, true
	}
}

// move switches to the child's current node.
func (s *stream) move() {
	if s.place.Node != "" {
		s.note("%s moved from node %s to node %s, incarnation %d%s",
			s.key, s.place.Node, s.next.Node, s.next.Inc.Token(), s.next.lastExit())
	}
	s.place = place{Node: s.next.Node, Inc: s.next.Inc}
	s.begins, s.drain, s.lost, s.ended = true, false, false, false
}
