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
	status = new(cli.Program).Run(s.t.Context(), line, cli.IO{In: strings.NewReader(value), Out: &out, Err: &out})
	return status, out.String()
}

func TestSecretsCommands(t *testing.T) {
	t.Parallel()
	s := startServer(t, "")
	put := func(wantStatus int, value, want string, flags ...string) {
		t.Helper()
		if status, printed := s.putSecret("db", value, flags...); status != wantStatus || !strings.Contains(printed, want) || strings.Contains(printed, "hunter") {
			t.Errorf("status %d, want %d and %q:\n%s", status, wantStatus, want, printed)
		}
	}
	put(2, "", "the value is empty")
	put(2, " \r\n", "the value is empty")
	put(1, "\n", "an empty line", "--raw")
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
	s.prints(0, "secrets list", "web/main, nightly/main")
	s.prints(1, "secrets rm db", "web/main, which is stopped", "supnode rm web")
	put(0, "hunter2", "at the next start of web/main", "--restart")
	s.run(0, "rm", "web")
	s.run(0, "rm", "nightly")
	s.prints(0, "secrets rm db", "secret db deleted")
	s.prints(2, "secrets rm backup:repository", "ends all backups")
	s.prints(1, "secrets rm backup:repository --yes", "does not exist")
}

func TestSecretsImport(t *testing.T) {
	t.Parallel()
	s := startServer(t, "")
	load := func(wantStatus int, text, want string, flags ...string) {
		t.Helper()
		var out bytes.Buffer
		line := append([]string{"secrets", "import", "-", "--prefix", "shop-", "--addr", s.admin}, flags...)
		status := new(cli.Program).Run(t.Context(), line, cli.IO{In: strings.NewReader(text), Out: &out, Err: &out})
		if status != wantStatus || !strings.Contains(out.String(), want) || strings.Contains(out.String(), "hunter") {
			t.Errorf("status %d, want %d and %q:\n%s", status, wantStatus, want, &out)
		}
	}
	load(2, "A=1\nB=hunter2 # old", "line 2: the text after #")
	load(2, "A=1\nA=hunter2", "A has two different values")
	load(2, "A=\n", "no values")
	s.prints(1, "secrets rm shop-A", "does not exist")
	load(0, "\ufeffexport A=hunter2\r\nEMPTY=\r\nB='x\r\ny\r\n'\r\n", "secrets:\n  A: \"shop-A\"\n  B: \"shop-B\"\n")
	s.run(0, "run", "show", "--wait", "--secrets", "A=shop-A", "--secrets", "B=shop-B", "--", "/bin/sh", "-c", `echo "lengths ${#A} ${#B}"`)
	s.eventuallyPrints("logs show", "lengths 7 4")
	load(0, "A=hunter2", "1 secret stored")
	load(1, "A=hunter3\nC=new", "these secrets exist with other values: shop-A;")
	s.prints(1, "secrets rm shop-C", "does not exist")
	load(0, "A=hunter3\nC=new", "replaced the existing secret shop-A;", "--replace")
}
