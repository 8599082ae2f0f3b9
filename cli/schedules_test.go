package cli_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/machine"
)

func TestJobCommands(t *testing.T) {
	t.Parallel()
	s := startServer(t, "")
	s.prints(0, "apply --watch 0 "+s.write("cron.yaml", `name: cron
children:
  - {id: etl, command: /bin/sh, args: [-c, "echo output of $SUPNODE_RUN; sleep 100 & exit 3"], schedule: {cron: "0 0 29 2 *"}}
  - {id: slow, command: /bin/sleep, args: ["100"], schedule: {cron: "0 0 29 2 *", timeout: 300ms}}
`))
	first := regexp.MustCompile(`output of (\d+)`).FindStringSubmatch(s.run(3, "schedules", "run", "cron/etl", "--wait"))
	if first == nil {
		t.Fatal("schedules run --wait did not print the output")
	}
	s.prints(3, "schedules run cron/etl --wait", "output of")
	if out := s.run(0, "logs", "cron/etl", "--run", first[1]); !strings.Contains(out, first[0]) || strings.Count(out, "output of") != 1 {
		t.Errorf("logs --run %s: %s", first[1], out)
	}
	s.prints(1, "logs cron/etl --run 1", "not in the history")
	s.prints(0, "logs cron/etl --since 1h", first[0]+"\noutput of")
	s.prints(0, "schedules history cron/etl", "failed (exit status 3)", "output: "+first[0])
	t.Run("background processes", func(t *testing.T) {
		machine.NeedProcessMarks(t)
		s := &server{t, s.admin, s.dir}
		s.prints(0, "schedules history cron/etl", "failed (exit status 3) (background processes killed)")
	})
	s.prints(0, "ps cron", "output: output of")
	s.prints(124, "schedules run cron/slow --wait", "timed_out")
	s.prints(0, "status", "cron/etl: last run failed (exit status 3)", "cron/slow: last run timed_out")
	s.prints(0, "schedules pause cron", "etl: paused", "slow: paused")
	s.prints(0, "schedules resume cron", "etl: resumed", "slow: resumed")
	s.prints(2, "run tick --every 1s --timeout 1s -- /bin/true", "--schedule-timeout")

	s.prints(0, "run once --wait -- /bin/echo first", "first")
	if out := s.run(0, "run", "once", "--wait", "--", "/bin/echo", "second"); strings.Contains(out, "first") || !strings.Contains(out, "second") {
		t.Errorf("run --wait with a reused name: %s", out)
	}
}
