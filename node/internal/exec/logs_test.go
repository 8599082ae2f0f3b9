package exec

import (
	"strings"
	"testing"

	"github.com/supnode/supnode/node/internal/exec/childlog"
)

func TestLogOfAnEarlierNodeHasAWarning(t *testing.T) {
	for _, c := range []struct{ at, unreachable, want string }{
		{"n1 n2", "", ""},
		{"n2", "n1", ""}, // reading it fails
		{"n2 n1", "", "this is the log on node n1; for newer output, add --node n2"},
		{"n1", "n2", "this is the log on node n1; newer output may be on n2, which cannot be reached"},
	} {
		var first childlog.Piece
		if r := warnOfNewerOutput(nil, childlog.Query{}, "n1", strings.Fields(c.at), strings.Fields(c.unreachable)); r != nil {
			first, _ = r.Next(t.Context())
		}
		if first.Note != c.want {
			t.Errorf("%+v: got %q", c, first.Note)
		}
	}
}
