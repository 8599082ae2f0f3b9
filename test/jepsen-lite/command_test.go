package main

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/jepsen-lite/history"
	"github.com/supnode/supnode/test/jepsen-lite/nemesis"
	"github.com/supnode/supnode/test/jepsen-lite/rounds"
)

func TestCommandLine(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ line, says string }{
		{"--faults earthquake", `unknown fault "earthquake"; --help lists them`},
		{"--faults [", "syntax error"},
		{"--time 1s", "--time 1s: must be from 10s"},
		{"--time 60s --rounds 2", "either --time or --rounds"},
		{"--time 30s --faults recover", "recover takes 1m"},
		{"--rounds 0", "--rounds 0: must be from 1 to 1000"},
		{"--nodes 4", "must be 3 or 5"},
		{"--ttl 1ms", "--ttl 1ms: must be from"},
		{"--failover maybe", "must be loopback, refused or off"},
		{"--workload shop", "must be children, app or compose"},
		{"--workload app --faults kill-leader", `unknown fault "kill-leader"`},
		{"--workload app --faults drain,-drain", "selects nothing"},
		{"--workload app --nodes 5", "--nodes does not apply"},
		{"--workload app --hold 1h", "must be from 0s"},
		{"--hold 1m", "needs --workload app"},
		{"--speed 3", "not defined: -speed"},
	} {
		if _, err := parse(strings.Fields(c.line), io.Discard); err == nil || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: got %v, want %q", c.line, err, c.says)
		}
	}
	for line, want := range map[string][]string{
		"":                      nil,
		"--faults kill-leader":  {"kill-leader"},
		"--faults grow,restart": {"grow", "restart-any"},
		"--faults pause-*er":    {"pause-without-guardian-follower", "pause-follower", "pause-leader", "pause-both-follower", "pause-both-leader"},
	} {
		o, err := parse(strings.Fields(line), io.Discard)
		var got []string
		for _, f := range o.faults {
			got = append(got, f.Name)
		}
		if err != nil || want != nil && !slices.Equal(got, want) || want == nil && len(got) != len(nemesis.All()) {
			t.Errorf("%q: %v, %v", line, got, err)
		}
	}
	o, err := parse([]string{"kept/a", "--faults", "pause-*", "--page", "x.html", "kept/b", "--seed", "7"}, io.Discard)
	if want := "go run ./test/jepsen-lite --faults='pause-*' --seed=7"; err != nil || o.again != want || !slices.Equal(o.kept, []string{"kept/a", "kept/b"}) {
		t.Errorf("%q, %v, %v", o.again, o.kept, err)
	}
	if o, err := parse([]string{"--faults", "recover"}, io.Discard); err != nil || o.time < time.Minute+15*time.Second {
		t.Errorf("with a slow fault: got %v, %v", o.time, err)
	}
}

func TestHelpListsFaults(t *testing.T) {
	t.Parallel()
	var b strings.Builder
	if _, err := parse([]string{"--help"}, &b); err != errHelp {
		t.Error(err)
	}
	for _, f := range nemesis.All() {
		if f.About == "" || !strings.Contains(b.String(), f.Name+" ") || !strings.Contains(b.String(), f.About) || strings.Contains(f.About, "%") {
			t.Errorf("%s: %q", f.Name, f.About)
		}
	}
}

func TestEveryFaultFamilyRunsBeforeRepeats(t *testing.T) {
	t.Parallel()
	any := func(nemesis.Fault) bool { return true }
	for seed := range uint64(20) {
		d := newFaultQueue(nemesis.All(), seed)
		families, names := map[string]bool{}, map[string]bool{}
		for i := range d.all {
			f, ok := d.next(any)
			if !ok || i < d.families() && families[f.Family()] || names[f.Name] {
				t.Fatalf("seed %d: %s repeats at position %d", seed, f, i+1)
			}
			families[f.Family()], names[f.Name] = true, true
		}
		if left := d.unplayed(); len(left) > 0 {
			t.Errorf("%v are left", left)
		}
	}
	d := newFaultQueue(nemesis.All(), 1)
	if f, ok := d.next(func(nemesis.Fault) bool { return false }); ok {
		t.Errorf("%s is used, though nothing fits", f)
	}
}

// Without a terminal, progress lines are not repeated.
func TestProgressInFile(t *testing.T) {
	t.Parallel()
	out, err := os.Create(filepath.Join(t.TempDir(), "out"))
	expect.NoError(t, err)
	s := newScreen(out)
	s.now(rounds.Progress{Fault: "kill-leader", Nodes: 3, Running: 9, Restarts: 4})
	s.printedAt = s.printedAt.Add(-progressInterval)
	s.now(rounds.Progress{Fault: "kill-leader", Nodes: 3, Running: 9, Restarts: 5})
	s.done(history.Round{Fault: "kill-leader", Victims: []string{"n2"}, Taken: 1, TakeoverTime: time.Second, Converged: 2, RecoveryTime: time.Minute})
	s.close()
	b, err := os.ReadFile(out.Name())
	expect.NoError(t, err)
	want := `0:00  kill-leader: 3 nodes, 9 children, 5 restarts
0:00  kill-leader            n2; failover 1s; recovery 1m0s; 3 nodes, 9 children, 5 restarts
`
	if string(b) != want {
		t.Errorf("%q", b)
	}
}
