package cli_test

import (
	"strings"
	"testing"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

func TestSinceHasNoLimitOnLines(t *testing.T) {
	machine.SkipUnlessLong(t)
	t.Parallel()
	s := startServer(t, "")
	s.prints(0, "apply --watch 0 "+s.write("count.yaml", `name: count
children: [{id: w, command: /bin/sh, args: [-c, "seq 1000005; exec sleep 1000"]}]`))
	await.True(t, "the last line", func() bool { return strings.Contains(s.run(0, "logs", "count/w", "-n", "1"), "1000005") })
	if got := strings.Count(s.run(0, "logs", "count/w", "--since", "1h"), "\n"); got != 1_000_005 {
		t.Errorf("got %d lines", got)
	}
}
