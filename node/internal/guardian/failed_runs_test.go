//go:build linux

package guardian

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

func TestFailedOutputHasFiftyMaskedLines(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	r := newRig(t)
	e := r.runWithSecret(script(`seq 9999; echo "bad key $PASSWORD"; printf '%0100d\n' $(seq 49); exit 1`), "two\nlines")
	got := r.FailedOutput(e.Key, time.Hour)
	if !strings.HasPrefix(got, "bad key [redacted]\n") || !strings.HasSuffix(got, e.Output) {
		t.Errorf("the output is %q", got)
	}
	if got := r.FailedOutput(e.Key, 0); got != "" {
		t.Errorf("an older failure gave %q", got)
	}
}

func TestExcerptHidesASecretThatALimitCuts(t *testing.T) {
	value := strings.Repeat("#", 20)
	for _, limit := range []int{fsm.MaxWords, excerptBytes} {
		for after := limit - 2*len(value); after < limit+2*len(value); after++ {
			var tail outputTail
			tail.mask.Add([]byte(value))
			tail.add([]byte(value))
			tail.add([]byte(strings.Repeat(".", after)))
			restored := outputTail{mask: tail.mask}
			restored.restore(tail.save())
			if strings.Contains(tail.excerpt()+restored.excerpt(), "#") {
				t.Errorf("a secret that is followed by %d bytes is visible", after)
			}
		}
	}
}

func TestFailedRunsAreBoundedAndReplaced(t *testing.T) {
	var f failedRuns
	key := func(i int) sup.Key { return sup.Key{Child: sup.ChildID(fmt.Sprint(i))} }
	for i := range maxFailedRuns + 1 {
		f.record(key(i), &outputTail{text: []byte("error")})
	}
	f.record(key(2), nil)
	for i, want := range []string{"", "error", ""} {
		if got := f.find(key(i), time.Hour); got != want {
			t.Errorf("command %d: got %q, want %q", i, got, want)
		}
	}
}
