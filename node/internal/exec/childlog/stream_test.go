package childlog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"
	"github.com/supnode/supnode/node/internal/guardian"
	sup "github.com/supnode/supnode/supervisor"
)

// fakeSource is a Source with one in-memory log per node.
type fakeSource struct {
	rec   Record
	gone  bool
	down  map[sup.NodeName]bool
	texts map[sup.NodeName]string
	begin map[sup.NodeName][]placeOf
	lost  bool // sets Lost on the next page
}

type placeOf struct {
	inc sup.Incarnation
	at  int
}

func (l *fakeSource) write(n sup.NodeName, inc uint64, text string) {
	of := l.begin[n]
	if len(of) == 0 || of[len(of)-1].inc.Index != inc {
		l.begin[n] = append(of, placeOf{sup.Incarnation{Index: inc}, len(l.texts[n])})
	}
	l.texts[n] += text
}

func (l *fakeSource) runs(n sup.NodeName, inc uint64) {
	l.rec = Record{Status: sup.StatusRunning, Node: n, Last: n, Inc: sup.Incarnation{Index: inc}, Exit: l.rec.Exit}
}

func (l *fakeSource) Child(context.Context, sup.Key, bool) (Record, error) {
	if l.gone {
		return Record{}, &sup.Problem{Code: sup.CodeChildNotFound}
	}
	return l.rec, nil
}

func (l *fakeSource) Others(_ context.Context, _ sup.Key, than sup.NodeName) (names []string) {
	for n := range l.texts {
		if n != than {
			names = append(names, string(n))
		}
	}
	slices.Sort(names)
	return names
}

func (l *fakeSource) Read(_ context.Context, n sup.NodeName, q guardian.LogRead) (p guardian.LogPage, err error) {
	if l.down[n] {
		return p, &sup.Problem{Code: sup.CodeNodeUnreachable, Node: n, Detail: fmt.Sprintf("node %s does not answer", n)}
	}
	text, from := l.texts[n], 0
	switch {
	case q.From != nil:
		from = int(q.From.Offset)
	case q.Begin != nil:
		from = -1
		for _, b := range l.begin[n] {
			if from < 0 && !b.inc.Less(*q.Begin) {
				from = b.at
			}
		}
		if from < 0 {
			return p, nil
		}
	default:
		lines := strings.SplitAfter(text, "\n")
		from = len(strings.Join(lines[:max(0, len(lines)-1-q.Lines)], ""))
	}
	end := min(len(text), from+40)
	for _, b := range l.begin[n] {
		if b.at <= from {
			p.Incarnation = b.inc
		} else {
			end = min(end, b.at)
		}
	}
	p.Data, p.More, p.Next = []byte(text[from:end]), end < len(text), &guardian.LogCursor{Offset: int64(end)}
	p.Lost, l.lost = l.lost, false
	return p, nil
}

// transcript renders a stream like a terminal, with notes in brackets.
type transcript struct {
	t      *testing.T
	stream Reader
	text   strings.Builder
	after  string
	err    error
}

func (o *transcript) step() (piece Piece) {
	if o.err != nil {
		return
	}
	piece, o.err = o.stream.Next(o.t.Context())
	o.text.Write(piece.Data)
	if piece.Note != "" {
		fmt.Fprintf(&o.text, "[%s]\n", piece.Note)
	}
	if piece.After != "" {
		o.after = piece.After
	}
	return piece
}

// rest reads until three consecutive keepalives or the end of the stream.
func (o *transcript) rest() string {
	for quiet := 0; quiet < 3 && o.err == nil; quiet++ {
		if p := o.step(); len(p.Data) > 0 || p.Note != "" {
			quiet = -1
		}
	}
	text := o.text.String()
	o.text.Reset()
	return text
}

// If the current incarnation has fewer lines than requested, a note names nodes with earlier output.
func TestLogOnAnotherNodeIsReported(t *testing.T) {
	l := &fakeSource{texts: map[sup.NodeName]string{}, begin: map[sup.NodeName][]placeOf{}}
	l.write("n2", 3, "long ago\n")
	l.write("n1", 5, "panic\n")
	l.write("n2", 7, "a\nb\n")
	l.runs("n2", 7)
	const where = "[pool/w1 also ran on n1; for earlier output run: supnode logs pool w1 --node n1]\n"
	for _, c := range []struct {
		q    Query
		want string
	}{
		{Query{Lines: 100}, "long ago\na\nb\n" + where},
		{Query{Lines: 3}, "long ago\na\nb\n" + where},
		{Query{Lines: 2}, "a\nb\n"},
		{Query{Lines: 0}, ""},
		{Query{Lines: 100, Node: "n2"}, "long ago\na\nb\n"},
	} {
		s, err := New(l, sup.Key{Supervisor: "pool", Child: "w1"}, c.q, l.rec)
		if err != nil {
			t.Fatal(err)
		}
		if d := cmp.Diff(c.want, (&transcript{t: t, stream: s}).rest()); d != "" {
			t.Errorf("%+v: %s", c.q, d)
		}
	}
}

func TestFollowingLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		key := sup.Key{Supervisor: "pool", Child: "w1"}
		l := &fakeSource{down: map[sup.NodeName]bool{}, texts: map[sup.NodeName]string{}, begin: map[sup.NodeName][]placeOf{}}
		l.write("n1", 3, "old\nolder\n")
		l.write("n1", 5, "a\nb\n")
		l.runs("n1", 5)
		open := func(q Query) *transcript {
			s, err := New(l, key, q, l.rec)
			if err != nil {
				t.Fatal(err)
			}
			return &transcript{t: t, stream: s}
		}
		want := func(got, want string) {
			t.Helper()
			if d := cmp.Diff(want, got); d != "" {
				t.Error(d)
			}
		}
		once := open(Query{Lines: 100})
		want(once.rest(), "old\nolder\na\nb\n")
		if once.err != io.EOF {
			t.Errorf("got %v, want EOF", once.err)
		}

		f := open(Query{Lines: 1, Follow: true})
		want(f.rest(), "b\n")
		l.write("n1", 5, "c\n")
		want(f.rest(), "c\n")

		// A restart on the same node is noted between the two outputs.
		l.write("n1", 5, "last words\n")
		l.rec.Exit = "error (exit status 3)"
		l.runs("n1", 7)
		l.write("n1", 7, "first words\n")
		want(f.rest(), "last words\n[pool/w1 restarted on node n1, incarnation 7; last exit: error (exit status 3)]\nfirst words\n")
		l.runs("n1", 8) // writes no output
		want(f.rest(), "[pool/w1 restarted on node n1, incarnation 8; last exit: error (exit status 3)]\n")

		// After a move, the old node's log is drained, and then only the new incarnation is read.
		l.write("n2", 2, "of long ago\n")
		l.write("n1", 8, strings.Repeat("x", 100)+"\n")
		l.runs("n2", 9)
		want(f.rest(), strings.Repeat("x", 100)+"\n[pool/w1 moved from node n1 to node n2, incarnation 9; last exit: error (exit status 3)]\n")
		l.write("n2", 9, "hello\n")
		want(f.rest(), "hello\n")

		const gap = "[some output of pool/w1 is missing here: its log on node n2 was rotated or removed before it was read]\n"
		l.lost = true
		want(f.rest(), gap)
		// Consecutive gaps are reported once, until the reader catches up.
		long := strings.Repeat("0123456789\n", 8)
		for range 2 {
			l.write("n2", 9, long)
			l.lost = true
			f.step()
			l.lost = true
			want(f.rest(), gap+long)
		}

		// The node becomes unreachable, recovers, and fails again.
		l.down["n2"] = true
		want(f.rest(), "[node n2 does not answer; waiting for the node to return or the child to move]\n")
		l.down["n2"] = false
		want(f.rest(), "[node n2 is reachable again]\n")
		l.down["n2"] = true
		l.rec = Record{Status: sup.StatusPending, Last: "n2", Exit: "node_down"}
		want(f.rest(), "[node n2 does not answer; waiting for the node to return or the child to move]\n[pool/w1 is pending; last exit: node_down]\n")
		l.runs("n3", 11)
		l.write("n3", 11, "here\n")
		want(f.rest(), "[the last output from that node may be missing]\n[pool/w1 moved from node n2 to node n3, incarnation 11; last exit: node_down]\nhere\n")

		// Resume from another stream's position.
		l.write("n3", 11, "there\n")
		g := open(Query{After: f.after, Follow: true})
		want(g.rest(), "there\n")
		want(f.rest(), "there\n")
		pinned := open(Query{Node: "n1", Lines: 1, Follow: true})
		want(pinned.rest(), strings.Repeat("x", 100)+"\n")

		l.write("n3", 11, "bye\n")
		l.gone = true
		want(f.rest(), "bye\n[pool/w1 was removed: it was terminated or its supervisor stopped]\n")
		if f.err != io.EOF {
			t.Errorf("got %v, want EOF", f.err)
		}

		// The child has not run yet.
		l.gone, l.rec = false, Record{Status: sup.StatusPending}
		if e := open(Query{Lines: 9}); e.rest() != "" || e.err != io.EOF {
			t.Errorf("%v", e.err)
		}
		h := open(Query{Lines: 9, Follow: true})
		want(h.rest(), "")
		l.runs("n3", 13)
		l.write("n3", 13, "at last\n")
		want(h.rest(), "at last\n")

		l.down["n3"] = true
		i := open(Query{Lines: 9})
		var p *sup.Problem
		if i.rest(); !errors.As(i.err, &p) || p.Code != sup.CodeNodeUnreachable {
			t.Errorf("a node that does not answer: %v", i.err)
		}
		if _, err := New(l, key, Query{After: "x"}, l.rec); !errors.As(err, &p) || p.Code != sup.CodeInvalidSpec {
			t.Errorf("invalid position: %v", err)
		}
	})
}

func TestFollowShowsRunsThatEndBetweenPolls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &fakeSource{rec: Record{Status: sup.StatusIdle}, texts: map[sup.NodeName]string{}, begin: map[sup.NodeName][]placeOf{}}
		s, err := New(l, sup.Key{Supervisor: "cron", Child: "job"}, Query{Follow: true, Lines: 10}, l.rec)
		if err != nil {
			t.Fatal(err)
		}
		out := &transcript{t: t, stream: s}
		for i, node := range []sup.NodeName{"n1", "n2", "n2", "n1"} {
			line := fmt.Sprintf("output %d\n", i)
			l.write(node, uint64(10+i), line)
			l.rec.Last = node
			if got := out.rest(); !strings.Contains(got, line) || strings.Count(got, "output ") != 1 {
				t.Errorf("run %d on %s: got %q, want only its own output", i, node, got)
			}
		}
	})
}

func TestFollowFromEndSkipsEarlierRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &fakeSource{texts: map[sup.NodeName]string{}, begin: map[sup.NodeName][]placeOf{}}
		l.write("n2", 3, "old run\n")
		l.write("n1", 5, "old run\n")
		l.rec = Record{Status: sup.StatusIdle, Last: "n1"}
		s, err := New(l, sup.Key{Supervisor: "jobs", Child: "backup"}, Query{Follow: true}, l.rec)
		if err != nil {
			t.Fatal(err)
		}
		out := &transcript{t: t, stream: s}
		got := out.rest()
		l.write("n2", 7, "new run\n")
		l.rec.Last = "n2"
		if got += out.rest(); strings.Contains(got, "old run") || !strings.Contains(got, "new run") {
			t.Errorf("got %q, want only the new run", got)
		}
	})
}
