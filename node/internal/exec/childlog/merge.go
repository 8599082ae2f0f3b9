package childlog

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/supnode/supnode/node/internal/guardian"
	sup "github.com/supnode/supnode/supervisor"
)

// stampLayout is the prefix of a line that was read with LogRead.Times.
const stampLayout = "2006-01-02T15:04:05.000Z "

// merged interleaves the logs of several nodes by time. It buffers one page per node.
type merged struct {
	live    *stream // continues on the child's node afterwards, if following
	logs    []*nodeLog
	notes   []string
	last    *nodeLog // supplied the previous line
	midLine bool     // that line is unterminated
}

// nodeLog is the unread part of one node's log.
type nodeLog struct {
	node    sup.NodeName
	page    guardian.LogPage
	at      time.Time // of the current line, or of the last one that had a timestamp
	stamped bool      // page.Data begins with that timestamp
}

// Merge precedes r, a result of New or Ended, with the logs of the given nodes in order of time.
// unreachable names the nodes that may have further logs.
func Merge(ctx context.Context, r Reader, nodes, unreachable []string) (Reader, error) {
	s, ok := r.(*stream)
	if !ok {
		return r, nil
	}
	open := func(live stream) *merged {
		m := &merged{live: &live}
		for _, n := range nodes {
			m.logs = append(m.logs, &nodeLog{node: sup.NodeName(n), page: guardian.LogPage{More: true}})
		}
		for _, n := range unreachable {
			m.notes = append(m.notes, fmt.Sprintf("any output on node %s is missing, because it cannot be reached", n))
		}
		return m
	}
	s.wanted = 0
	counted := open(*s)
	counted.live.q.Follow = false
	return lastLines(ctx, s.q.Lines, counted, open(*s))
}

// Next implements Reader.
func (m *merged) Next(ctx context.Context) (p Piece, err error) {
	for len(p.Data) < guardian.MaxLogPage {
		next := m.earliest(ctx)
		switch {
		case ctx.Err() != nil:
			return Piece{}, ctx.Err()
		case len(p.Data) > 0 && (next == nil || next.node != p.Node || next.page.Incarnation.Token() != p.Incarnation):
			return p, nil
		case len(p.Data) == 0 && len(m.notes) > 0:
			p.Note, m.notes = m.notes[0], m.notes[1:]
			return p, nil
		case next == nil && m.live.q.Follow:
			m.logs = nil
			return m.live.Next(ctx)
		case next == nil:
			return p, io.EOF
		}
		p.Node, p.Incarnation, p.Data = next.node, next.page.Incarnation.Token(), m.takeLine(next, p.Data)
	}
	return p, nil
}

// earliest returns the log whose next line is the oldest, or nil if all are read.
func (m *merged) earliest(ctx context.Context) (first *nodeLog) {
	for _, l := range m.logs {
		for len(l.page.Data) == 0 && l.page.More && ctx.Err() == nil {
			m.readPage(ctx, l)
		}
		if len(l.page.Data) > 0 && (first == nil || l.at.Before(first.at) || l == m.last && l.at.Equal(first.at)) {
			first = l
		}
	}
	return first
}

func (m *merged) readPage(ctx context.Context, l *nodeLog) {
	s := m.live
	page, err := s.from.Read(ctx, l.node, guardian.LogRead{
		Key: s.key, From: l.page.Next, Lines: s.q.Lines, Since: s.q.SinceMilli(), Times: true,
	})
	switch {
	case err != nil:
		m.notes, page = append(m.notes, reason(err)), guardian.LogPage{}
	case l.node == s.place.Node:
		s.place.Cursor = page.Next
		if s.place.Inc.Less(page.Incarnation) {
			s.place.Inc = page.Incarnation
		}
	}
	if page.Full {
		m.notes = append(m.notes, fmt.Sprintf("older output on node %s may have been removed by rotation", l.node))
	}
	if page.Lost {
		m.notes = append(m.notes, fmt.Sprintf("some output on node %s was rotated before it was read", l.node))
	}
	l.page = page
	l.readStamp()
}

func (l *nodeLog) readStamp() {
	at, err := time.Parse(stampLayout, string(l.page.Data[:min(len(l.page.Data), len(stampLayout))]))
	if l.stamped = err == nil; l.stamped {
		l.at = at
	}
}

// takeLine appends the next line of l to out.
func (m *merged) takeLine(l *nodeLog, out []byte) []byte {
	if m.midLine && l != m.last {
		out = append(out, '\n')
	}
	line, rest, whole := bytes.Cut(l.page.Data, []byte("\n"))
	if l.stamped && !m.live.q.Times {
		line = line[len(stampLayout):]
	}
	if out = append(out, line...); whole {
		out = append(out, '\n')
	}
	m.last, m.midLine, l.page.Data = l, !whole, rest
	l.readStamp()
	return out
}
