package exec

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/node/internal/exec/childlog"
	"github.com/supnode/supnode/node/internal/guardian"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/machine"
)

// nodeLogs is a cluster of which only the logs exist.
type nodeLogs struct {
	childlog.Source
	of map[sup.NodeName]*guardian.Logs
}

func (n nodeLogs) Read(ctx context.Context, at sup.NodeName, q guardian.LogRead) (guardian.LogPage, error) {
	if n.of[at] == nil {
		return guardian.LogPage{}, errors.New("it is cut off")
	}
	return n.of[at].Read(ctx, q)
}

func TestAccessLogsAreMergedAcrossPagesAndRotations(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	const total, wanted = 9000, 7000
	key, nodes := AccessLogKey("shop"), []sup.NodeName{"n1", "n2"}
	source := nodeLogs{of: map[sup.NodeName]*guardian.Logs{}}
	line := func(i int) string { return fmt.Sprintf("%0*d %s\n", stampSize, i, strings.Repeat("x", 100)) }
	write := func(node sup.NodeName, text string) {
		if err := guardian.AppendLog(source.of[node], key, []byte(text)); err != nil {
			t.Fatal(err)
		}
	}
	l := &accessLog{source: source, q: childlog.Query{Lines: wanted}, parts: []accessPart{{node: "lost", key: key}}}
	for first, node := range nodes {
		source.of[node] = guardian.NewLogs(t.TempDir(), guardian.LogConfig{MaxSize: 300 << 10}, hclog.NewNullLogger())
		var text strings.Builder
		for i := first; i < total; i += len(nodes) {
			text.WriteString(line(i))
		}
		write(node, text.String())
		l.parts = append(l.parts, accessPart{node: node, key: key})
	}
	l.begin(t.Context())
	var got, want strings.Builder
	want.WriteString("the requests of node lost are missing: it is cut off")
	for i := total - wanted; i < total; i++ {
		want.WriteString(line(i))
	}
	for p, err := l.Next(t.Context()); err != io.EOF; p, err = l.Next(t.Context()) {
		got.WriteString(p.Note + string(p.Data))
	}
	if got.String() != want.String() {
		t.Errorf("got %d bytes, want %d: %.200q", got.Len(), want.Len(), got.String())
	}

	l.q.Follow = true
	write("n2", line(total))
	keepalive, _ := l.Next(t.Context())
	if p, err := l.Next(t.Context()); err != nil || keepalive.Note+p.Note+string(p.Data) != line(total) {
		t.Errorf("a follower got %+v, %v", p, err)
	}
}
