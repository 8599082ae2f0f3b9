package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/jepsen-lite/history"
	"github.com/supnode/supnode/test/jepsen-lite/rounds"
)

func TestStalledRunFailsAndAdvisesLongerLease(t *testing.T) {
	t.Parallel()
	out, err := os.Create(filepath.Join(t.TempDir(), "out"))
	expect.NoError(t, err)
	defer out.Close()
	r := newRun(options{page: out.Name() + ".html"})
	r.screen = newScreen(out)
	h := &history.History{Timing: history.Timing{TTL: time.Second}, Stalled: 212 * time.Millisecond}
	r.add("a cluster", rounds.Result{History: h, Err: errors.New("the new cluster did not become ready")})
	if ok, err := r.end(); ok || err != nil {
		t.Errorf("the run ended with %v, %v", ok, err)
	}
	for _, path := range []string{out.Name(), r.options.page} {
		text, err := os.ReadFile(path)
		expect.NoError(t, err)
		_, afterVerdict, _ := strings.Cut(string(text), "Inconclusive")
		if !strings.Contains(afterVerdict, "stalled for 212ms") || !strings.Contains(afterVerdict, "--ttl 3s") {
			t.Errorf("no advice follows the verdict:\n%s", text)
		}
	}
}
