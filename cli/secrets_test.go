package cli_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/supnode/supnode/cli"
	"github.com/supnode/supnode/supervisor"
)

// putSecret runs secrets put with value as its standard input.
func (s *server) putSecret(name, value string, flags ...string) (status int, printed string) {
	var out bytes.Buffer
	line := append([]string{"secrets", "put", name, "--addr", s.admin}, flags...)
	status = cli.Run(s.t.Context(), line, cli.IO{In: strings.NewReader(value), Out: &out, Err: &out})
	return status, out.String()
}

func TestSecretsCommands(t *testing.T) {
	t.Parallel()
	s := startServer(t, "")
	s.Ready(s.admin)
	put := func(wantStatus int, value, want string, flags ...string) {
		t.Helper()
		if status, printed := s.putSecret("db", value, flags...); status != wantStatus || !strings.Contains(printed, want) || strings.Contains(printed, "hunter") {
			t.Errorf("status %d, want %d and %q:\n%s", status, wantStatus, want, printed)
		}
	}
	put(2, "", "the value is empty")
	put(2, "", "read from standard input", "hunter2")
	put(2, strings.Repeat("x", supervisor.MaxSecret+1), "exceeds 64KiB")
	put(0, strings.Repeat("x", supervisor.MaxSecret), "stored unencrypted")
	put(0, "hunter2\n", "secret db stored (version 2)")

	s.run(0, "run", "web", "--secrets", "PASSWORD=db", "--", "/bin/sh", "-c", `[ "$PASSWORD" = hunter2 ] && exec sleep 1000; echo "rejected $PASSWORD"; exit 1`)
	s.run(0, "run", "nightly", "--cron", "@yearly", "--secrets", "PASSWORD=db", "--", "/bin/sh", "-c", `echo "length ${#PASSWORD}"`)
	s.prints(0, "secrets list", "web/main, nightly/main", "unencrypted")
	s.prints(1, "secrets rm db", "is used by web/main")

	put(1, "hunter33", "supnode secrets revert db --restart", "--restart")
	s.prints(0, "schedules run nightly")
	s.eventuallyPrints("logs nightly", "length 8")
	s.eventuallyPrints("children show web main", "rejected [redacted]")
	s.prints(0, "secrets revert db --restart --watch 0", "secret db reverted (version 2)", "web: 1 restarted")
	s.prints(1, "secrets revert db", "no previous value")

	s.run(0, "sup", "stop", "web")
	s.run(0, "sup", "stop", "nightly")
	s.prints(0, "secrets rm db", "secret db deleted")
	s.prints(1, "sup resume web", `secret "db" does not exist`)
}
