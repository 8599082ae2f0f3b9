package exec

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/exec/childlog"
	"github.com/supnode/supnode/node/internal/guardian"
	"github.com/supnode/supnode/node/internal/peers"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// accessCursor is the only position in an access log, because the cursors of all nodes would not fit a URL.
	accessCursor = "end"
	// accessRetry is how long a follower leaves a node alone that has not answered.
	accessRetry = 30 * time.Second
	// stampSize is the length of the time at the start of each line.
	stampSize = len("2006-01-02T15:04:05.000Z")
)

// AccessLogKey names the access log of a top-level supervisor. No child can have its ID. An empty name stands
// for the requests that match no route.
func AccessLogKey(of sup.Name) sup.Key { return sup.Key{Supervisor: of, Child: "@access"} }

// accessLog merges the access logs of several nodes by time. It buffers one page of each.
type accessLog struct {
	source childlog.Source
	q      childlog.Query
	parts  []accessPart
	notes  []string
	skip   int // lines before the last q.Lines
}

// accessPart is the unread part of one log on one node.
type accessPart struct {
	node    sup.NodeName
	key     sup.Key
	page    guardian.LogPage
	retryAt time.Time // set while the node does not answer
}

// AccessLog returns a reader for the requests of routes. owners are the supervisors that have routes now.
func (s *Service) AccessLog(ctx context.Context, q childlog.Query, owners []sup.Name) (childlog.Reader, error) {
	l := &accessLog{source: logSource{s}, q: q}
	if q.After != "" {
		l.q.Lines, l.notes = 0, []string{"the requests that ended while the log was disconnected are not shown"}
	}
	if q.Supervisor == "" {
		owners = append(owners, "")
	} else {
		if !slices.Contains(owners, q.Supervisor) {
			l.notes = append(l.notes, fmt.Sprintf("%s has no route", q.Supervisor))
		}
		owners = []sup.Name{q.Supervisor}
	}
	nodes, err := []sup.NodeInfo{{Name: q.Node}}, error(nil)
	if q.Node == "" {
		nodes, err = s.logNodes(ctx)
	} else {
		_, err = s.cluster.NodeAddr(ctx, q.Node)
	}
	if err != nil {
		return nil, err
	}
	for _, n := range nodes {
		if n.Status == "down" || n.Status == "left" {
			l.notes = append(l.notes, fmt.Sprintf("the requests of node %s are missing, because its status is %s", n.Name, n.Status))
			continue
		}
		for _, owner := range owners {
			l.parts = append(l.parts, accessPart{node: n.Name, key: AccessLogKey(owner)})
		}
	}
	l.begin(ctx)
	return l, ctx.Err()
}

// begin finds the last lines of all parts together.
func (l *accessLog) begin(ctx context.Context) {
	l.poll(ctx)
	if l.q.Lines < guardian.MaxLogLines { // each part begins with that many lines of its own
		l.skip = -l.q.Lines
		counted := accessLog{source: l.source, parts: slices.Clone(l.parts)}
		for counted.nextLine(ctx) != nil {
			l.skip++
		}
	}
}

// poll reads the next page of every part.
func (l *accessLog) poll(ctx context.Context) {
	parts := make([]*accessPart, len(l.parts))
	for i := range parts {
		parts[i] = &l.parts[i]
	}
	for _, note := range peers.FanOut(parts, func(p *accessPart) string { return l.read(ctx, p) }) {
		l.note(note)
	}
}

func (l *accessLog) note(text string) {
	if text != "" && !slices.Contains(l.notes, text) {
		l.notes = append(l.notes, text)
	}
}

// read replaces the page of a part with the next whole lines, and returns a note if some are missing.
func (l *accessLog) read(ctx context.Context, p *accessPart) (note string) {
	if time.Now().Before(p.retryAt) {
		return ""
	}
	q := guardian.LogRead{Key: p.key, From: p.page.Next, Lines: l.q.Lines, Since: l.q.SinceMilli()}
	page, err := l.source.Read(ctx, p.node, q)
	if err != nil {
		if p.retryAt.IsZero() {
			if problem, ok := errors.AsType[*sup.Problem](err); ok && problem.Code == sup.CodeNodeUnreachable {
				err = errors.New("it does not answer")
			}
			note = fmt.Sprintf("the requests of node %s are missing: %s", p.node, err)
		}
		p.page.More, p.retryAt = false, time.Now().Add(accessRetry)
		return note
	}
	// A partial line is read again, unless it is what a crash has left at the end of an earlier file.
	end := bytes.LastIndexByte(page.Data, '\n') + 1
	if partial := int64(len(page.Data) - end); page.Next != nil && partial <= page.Next.Offset && partial < guardian.MaxLogPage/2 {
		page.Data, page.Next.Offset = page.Data[:end], page.Next.Offset-partial
	}
	p.page, p.retryAt = page, time.Time{}
	if page.Lost {
		return fmt.Sprintf("some requests of node %s were rotated out of its log before they were read", p.node)
	}
	return ""
}

// nextLine returns the oldest line that is available now, or nil.
func (l *accessLog) nextLine(ctx context.Context) []byte {
	var first *accessPart
	stamp := func(p *accessPart) []byte { return p.page.Data[:min(len(p.page.Data), stampSize)] }
	for i := range l.parts {
		p := &l.parts[i]
		for len(p.page.Data) == 0 && p.page.More && ctx.Err() == nil {
			l.note(l.read(ctx, p))
		}
		if len(p.page.Data) > 0 && (first == nil || bytes.Compare(stamp(p), stamp(first)) < 0) {
			first = p
		}
	}
	if first == nil {
		return nil
	}
	line, rest, _ := bytes.Cut(first.page.Data, []byte("\n"))
	first.page.Data = rest
	return line
}

// Next implements childlog.Reader.
func (l *accessLog) Next(ctx context.Context) (childlog.Piece, error) {
	p := childlog.Piece{After: accessCursor}
	if len(l.notes) > 0 {
		p.Note, l.notes = l.notes[0], l.notes[1:]
		return p, nil
	}
	for len(p.Data) < guardian.MaxLogPage {
		line := l.nextLine(ctx)
		if line == nil {
			break
		}
		if l.skip > 0 {
			l.skip--
		} else {
			p.Data = append(append(p.Data, line...), '\n')
		}
	}
	switch {
	case len(p.Data) > 0 || len(l.notes) > 0:
	case !l.q.Follow:
		return p, cmp.Or(ctx.Err(), io.EOF)
	case poll.Sleep(ctx, childlog.Wait):
		l.poll(ctx)
	}
	return p, ctx.Err()
}
