package daemon

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/supnode/supnode/cli/internal/config"
)

func TestOnlyJournalGetsPriorities(t *testing.T) {
	var stderr syscall.Stat_t
	if err := syscall.Fstat(int(os.Stderr.Fd()), &stderr); err != nil {
		t.Fatal(err)
	}
	for stream, want := range map[string]string{
		fmt.Sprintf("%d:%d", stderr.Dev, stderr.Ino):   `^<7>2.*a\n<6>2.*b\n<4>2.*c\n(<3>.*\n){3,}$`,
		fmt.Sprintf("%d:%d", stderr.Dev, stderr.Ino+1): `^[^<]+$`,
	} {
		t.Setenv("JOURNAL_STREAM", stream)
		var out strings.Builder
		log := newLogger(config.Log{Level: "debug"}, &out).Named("part")
		log.Debug("a")
		log.Info("b")
		log.Warn("c")
		log.Error("d", "output", "two\nlines")
		if !regexp.MustCompile(want).MatchString(out.String()) {
			t.Errorf("JOURNAL_STREAM=%s: the log does not match %s:\n%s", stream, want, &out)
		}
	}
}
