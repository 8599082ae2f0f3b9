package childlog

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/node/internal/guardian"
	sup "github.com/supnode/supnode/supervisor"
)

// linePages serves each node's log one line per page. Nodes without a log are unreachable.
type linePages struct {
	Source
	logs map[sup.NodeName]string
}

func (s linePages) Read(_ context.Context, n sup.NodeName, q guardian.LogRead) (guardian.LogPage, error) {
	text, ok := s.logs[n]
	if !ok {
		return guardian.LogPage{}, errors.New("no answer")
	}
	at := guardian.LogCursor{}
	if q.From != nil {
		at = *q.From
	}
	line := strings.SplitAfter(text[at.Offset:], "\n")[0]
	at.Offset += int64(len(line))
	return guardian.LogPage{Data: []byte(line), Next: &at, More: int(at.Offset) < len(text)}, nil
}

func wantText(t *testing.T, r Reader, err error, want string) {
	t.Helper()
	got := ""
	for p := (Piece{}); err == nil; p, err = r.Next(t.Context()) {
		if got += string(p.Data); p.Note != "" {
			got += "[" + p.Note + "]"
		}
	}
	if got != want || !errors.Is(err, io.EOF) {
		t.Errorf("got %q, %v\nwant %q", got, err, want)
	}
}

func TestRunIsFollowedAcrossAttempts(t *testing.T) {
	from, ended := linePages{logs: map[sup.NodeName]string{"n1": "a\nb\n"}}, new(time.Unix(1, 0))
	states := []sup.Run{
		{Status: sup.RunActive, AttemptLog: &[]sup.RunAttempt{{Node: "n1", Incarnation: 1}}},
		{Status: sup.RunFailed, AttemptLog: &[]sup.RunAttempt{
			{Node: "n1", Incarnation: 1, EndedAt: ended, Cause: "exit status 1"},
			{Node: "n2", Incarnation: 2, EndedAt: ended, Cause: "exit status 2", Output: "tail"},
		}},
	}
	r, err := OfRun(t.Context(), from, sup.Key{}, Query{Follow: true, Lines: 1}, func(context.Context) (run sup.Run, _ error) {
		run, states = states[0], states[1:]
		return run, nil
	})
	wantText(t, r, err, "b\n[attempt 1 on node n1 ended: exit status 1][cannot read attempt 2: no answer]"+
		"[the history kept the last lines of attempt 2]tail\n[attempt 2 on node n2 ended: exit status 2]")
}

func TestLogsOfAllNodesAreMergedByTime(t *testing.T) {
	const day = "2030-01-01T00:00:0"
	from := linePages{logs: map[sup.NodeName]string{
		"n1": day + "1.000Z a\n" + day + "3.000Z c",
		"n2": day + "2.000Z b\nunstamped\n" + day + "4.000Z d\n",
	}}
	const note = "[any output on node n3 is missing, because it cannot be reached]"
	for lines, want := range map[int]string{100: "a\nb\nunstamped\nc\nd\n", 2: "c\nd\n"} {
		r, _ := New(from, sup.Key{}, Query{Lines: lines}, Record{Last: "n1"})
		r, err := Merge(t.Context(), r, []string{"n1", "n2"}, []string{"n3"})
		wantText(t, r, err, note+want)
	}
}
