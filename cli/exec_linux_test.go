//go:build integration

package cli_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode/admin"
	"github.com/supnode/supnode/cli"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supnodetest"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
	"golang.org/x/sys/unix"
)

// consoleRig is a cluster whose API is served by n1. n3 does not allow consoles.
type consoleRig struct {
	*testing.T
	cluster *supnodetest.Cluster
	addr    string
	flags   []string
}

func startConsoleRig(t *testing.T, changes ...func(*node.Config)) consoleRig {
	c := supnodetest.Start(t, 3, supnodetest.Config(func(cfg *node.Config) {
		cfg.LeaseTTL = 20 * time.Second
		cfg.Exec = node.ExecConfig{Enabled: true, Allow: []string{"/bin/sh", "/bin/cat", "/usr/lib/postgresql/**"}}
		cfg.Exec.Volumes = t.TempDir()
		cfg.Exec.DisableConsole = cfg.Name == "n3"
		for _, change := range changes {
			change(cfg)
		}
	}))
	api, err := admin.New(c.Node("n1"), admin.Options{})
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(api)
	t.Cleanup(server.Close)
	return consoleRig{t, c, server.URL, nil}
}

// args splits words, which precede --, and appends the command.
func (r consoleRig) args(words string, command ...string) []string {
	args := append(append(strings.Fields(words), "--addr", r.addr), r.flags...)
	if len(command) > 0 {
		args = append(append(args, "--"), command...)
	}
	return args
}

func (r consoleRig) expect(status int, in io.Reader, words string, command ...string) (stdout, stderr string) {
	r.Helper()
	var out, errs bytes.Buffer
	if got := new(cli.Program).Run(r.Context(), r.args(words, command...), cli.IO{In: in, Out: &out, Err: &errs}); got != status {
		r.Fatalf("%s %q: got status %d, want %d: %s", words, command, got, status, &errs)
	}
	return out.String(), errs.String()
}

func (r consoleRig) contains(text, want string) {
	r.Helper()
	if !strings.Contains(text, want) {
		r.Errorf("%q lacks %q", text, want)
	}
}

// daemon runs a program that starts a daemon and never reads its endless input. wait returns once the
// client has exited and the daemon is dead.
func (r consoleRig) daemon(ctx context.Context, child string) (wait func() (stderr string)) {
	var out transcript
	var errs bytes.Buffer
	ended := make(chan int, 1)
	go func() {
		args := r.args("exec "+child, "/bin/sh", "-c", `setsid sh -c 'echo $$; exec sleep 999' & exec sleep 999`)
		ended <- new(cli.Program).Run(ctx, args, cli.IO{In: endless{}, Out: &out, Err: &errs})
	}()
	out.await(r.T, "\n")
	pid, err := strconv.Atoi(strings.TrimSpace(out.String()))
	if err != nil {
		r.Fatal(err)
	}
	return func() string {
		if status := <-ended; status != 255 {
			r.Errorf("got status %d, want 255", status)
		}
		await.True(r.T, "the daemon is killed", func() bool { return unix.Kill(pid, 0) != nil })
		return errs.String()
	}
}

type endless struct{}

func (endless) Read(p []byte) (int, error) { return len(p), nil }

// transcript collects output that a test waits for.
type transcript struct {
	mu   sync.Mutex
	text []byte
}

func (s *transcript) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.text = append(s.text, p...)
	return len(p), nil
}

func (s *transcript) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return string(s.text)
}

func (s *transcript) await(t *testing.T, want string) {
	t.Helper()
	await.Nil(t, want, func() error {
		if text := s.String(); !strings.Contains(text, want) {
			return fmt.Errorf("got %q", text)
		}
		return nil
	})
}

func TestExec(t *testing.T) {
	t.Parallel()
	r, dir := startConsoleRig(t), t.TempDir()
	for _, at := range []string{"n1", "n2", "n3"} {
		r.expect(0, nil, "run on-"+at+" --node "+at+" --count 1 --ready-after 1ms --stdin-open --env A=1 --dir "+dir, "/bin/cat")
	}
	for _, at := range []string{"n1", "n2"} {
		child := "on-" + at + "/main"
		out, errs := r.expect(7, strings.NewReader("input"), "exec "+child, "sh", "-c", `echo "$SUPNODE_NODE $A $PWD $(cat)"; echo oops >&2; exit 7`)
		if want := at + " 1 " + dir + " input\n"; out != want || errs != "oops\n" {
			t.Errorf("got %q and %q, want %q and oops", out, errs, want)
		}
		data := strings.Repeat("\x00\xff\r\n\x1b", 1<<20)
		if out, _ := r.expect(0, strings.NewReader(data), "exec on-"+at, "cat"); out != data {
			t.Errorf("got %d bytes, want the %d of the input", len(out), len(data))
		}
		r.expect(137, nil, "exec "+child, "sh", "-c", "sleep 999 & kill -KILL $$")
		_, errs = r.expect(255, nil, "exec "+child, "env")
		r.contains(errs, "exec.allow")

		ctx, leave := context.WithCancel(t.Context())
		first, second := r.daemon(ctx, child), r.daemon(t.Context(), child)
		leave()
		first()
		r.expect(0, nil, "restart "+child)
		r.contains(second(), "the child has stopped")
	}
	_, errs := r.expect(255, nil, "exec on-n3", "cat")
	r.contains(errs, "exec.disable_console")
	r.expect(4, nil, "run --from on-n3", "sh", "-c", "exit 4") // it starts a child, as the manual says
	r.expect(255, nil, "exec on-n1/none", "cat")
	r.expect(2, strings.NewReader(""), "exec on-n1 -t", "cat")
	wait := r.daemon(t.Context(), "on-n2")
	r.cluster.Kill("n2")
	wait()
}

// withToken returns the rig with an API that requires a token, which its commands send.
func (r consoleRig) withToken(name string) (consoleRig, *admin.Tokens) {
	tokens := admin.NewTokens([]admin.Token{admin.NewToken(name, admin.Operator, "sesame")})
	api, err := admin.New(r.cluster.Node("n1"), admin.Options{Live: tokens})
	if err != nil {
		r.Fatal(err)
	}
	server := httptest.NewServer(api)
	r.Cleanup(server.Close)
	r.addr, r.flags = server.URL, []string{"--token", "sesame"}
	return r, tokens
}

func TestExecHasTheChildsIdentityAndEndsWithItsRights(t *testing.T) {
	t.Parallel()
	var log transcript
	user := os.Geteuid()
	r := startConsoleRig(t, func(cfg *node.Config) {
		cfg.LeaseTTL, cfg.Slog = machine.Lease, slog.New(slog.NewTextHandler(&log, nil))
		if machine.CanUseOtherUsers() {
			user, cfg.Exec.Users = 65534, []string{"root", "65534"}
		}
	})
	r.expect(0, strings.NewReader("hunter2"), "secrets put db")
	r.expect(0, nil, fmt.Sprint("run db --node n2 --secrets PASSWORD=db --ready-after 1ms --stdin-open --user ", user), "/bin/cat")
	ann, tokens := r.withToken("ann")
	if out, _ := ann.expect(0, nil, "exec db", "sh", "-c", "echo $(id -u) $PASSWORD"); out != fmt.Sprintln(user, "hunter2") {
		t.Errorf("got %q, want the child's user %d and its secret", out, user)
	}
	for event, detail := range map[string]string{"started": "$PASSWORD", "ended": "status=0"} {
		line := regexp.MustCompile("audit: exec " + event + ".*").FindString(log.String())
		for _, want := range []string{"by=ann", "child=db/main", detail} {
			r.contains(line, want)
		}
	}

	revoked := ann.daemon(t.Context(), "db")
	tokens.Set([]admin.Token{admin.NewToken("bob", admin.Operator, "other")})
	revoked()

	// The client reaches the node directly, so only the fence can end the program.
	local := r
	local.addr, local.flags = r.cluster.AdminURL("n2"), []string{"--token", "other"} // n1 checks it if it leads
	fenced := local.daemon(t.Context(), "db")
	r.cluster.CutOff("n2")
	r.contains(fenced(), "the child has stopped")
}

func TestExecDrivesPsqlOnATerminal(t *testing.T) {
	t.Parallel()
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb")
	if len(found) == 0 {
		t.Skip("needs PostgreSQL")
	}
	bin := filepath.Dir(found[0])
	dir, err := os.MkdirTemp("", "pg") // its parents must be open to the server's user
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	as := ""
	if os.Geteuid() == 0 { // PostgreSQL refuses root
		machine.NeedOtherUsers(t)
		as = "setpriv --reuid 65534 --regid 65534 --clear-groups "
		if err := os.Chown(dir, 65534, 65534); err != nil {
			t.Fatal(err)
		}
	}
	r := startConsoleRig(t)
	r.expect(0, nil, fmt.Sprintf("run db --node n2 --init-timeout 2m --dir %[1]s --env PGHOST=%[1]s --env PGUSER=postgres --env PSQL_PAGER=cat "+
		"--env PSQL_HISTORY=/dev/null --env PATH=%[2]s:/usr/bin:/bin --stop-signal SIGQUIT", dir, bin), "/bin/sh", "-c",
		as+"initdb --no-sync --no-locale -U postgres -D data && exec "+as+"postgres -D data -h '' -k $PWD")
	await.True(t, "the server is ready", func() bool {
		return new(cli.Program).Run(t.Context(), r.args("exec db", "pg_isready"), cli.IO{Out: io.Discard, Err: io.Discard}) == 0
	})

	screen, tty := openTerminal(t)
	resize := func(rows, columns uint16) {
		if err := unix.IoctlSetWinsize(int(tty.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: rows, Col: columns}); err != nil {
			t.Fatal(err)
		}
	}
	resize(33, 99)
	before, _ := unix.IoctlGetTermios(int(tty.Fd()), unix.TCGETS)
	client := exec.CommandContext(t.Context(), "/proc/self/exe", r.args("exec db/main -it", "psql", "-X", "-At")...)
	client.Env = append(os.Environ(), asSupnode+"=1", "TERM=vt100")
	client.Stdin, client.Stdout, client.Stderr = tty, tty, tty
	client.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if err := client.Start(); err != nil {
		t.Fatal(err)
	}
	var shown transcript
	go io.Copy(&shown, screen) // ends when tty is closed
	enter := func(keys, want string) {
		t.Helper()
		screen.WriteString(keys)
		shown.await(t, want)
	}
	enter("", "postgres=#")
	enter("select 1234 * 5678;\r", "7006652")
	enter("\\! echo $SUPNODE_NODE $TERM $(stty size)\r", "n2 vt100 33 99")
	resize(44, 111)
	enter("\\! until stty size | grep ^44; do sleep 0.05; done\r", "44 111")
	enter("do $$ begin raise notice '%', 111 * 111; perform pg_sleep(999); end $$;\r", "12321")
	enter("\x03", "canceling statement")
	screen.WriteString("\\q\r")
	if err := client.Wait(); err != nil {
		t.Errorf("%v: %s", err, &shown)
	}
	if after, _ := unix.IoctlGetTermios(int(tty.Fd()), unix.TCGETS); *after != *before {
		t.Errorf("the terminal was not restored: got %+v, want %+v", after, before)
	}
}

func openTerminal(t *testing.T) (screen, tty *os.File) {
	screen, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Skip("needs /dev/ptmx:", err)
	}
	t.Cleanup(func() { screen.Close() })
	n, _ := unix.IoctlGetInt(int(screen.Fd()), unix.TIOCGPTN)
	if err = unix.IoctlSetPointerInt(int(screen.Fd()), unix.TIOCSPTLCK, 0); err == nil {
		tty, err = os.OpenFile(fmt.Sprint("/dev/pts/", n), os.O_RDWR|unix.O_NOCTTY, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { tty.Close() })
	return screen, tty
}
