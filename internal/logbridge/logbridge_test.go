package logbridge

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
)

func TestToHCLog(t *testing.T) {
	var out strings.Builder
	log := ToHCLog(slog.New(slog.NewTextHandler(&out, nil))).With("node", "n1").Named("raft")
	log.Debug("hidden")
	log.Warn("slow", "peer", hclog.Fmt("n%d", 2))
	if _, got, _ := strings.Cut(out.String(), " "); got != "level=WARN msg=slow component=raft node=n1 peer=n2\n" {
		t.Errorf("got %q", got)
	}
}

func TestToSlog(t *testing.T) {
	var out strings.Builder
	log := ToSlog(hclog.New(&hclog.LoggerOptions{Output: &out, DisableTime: true})).With("child", "a").WithGroup("job")
	log.Debug("hidden")
	log.Error("failed", "id", 7, slog.Group("try", "n", 2))
	if got := out.String(); got != "[ERROR] failed: child=a job.id=7 job.try.n=2\n" {
		t.Errorf("got %q", got)
	}
}
