//go:build integration

package cli_test

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/supnode/supnode/cli"
	"github.com/supnode/supnode/internal/stream/console"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/machine"
	"github.com/supnode/supnode/test/relay"
)

func TestOneOffCommands(t *testing.T) {
	t.Parallel()
	r, dir, port := startConsoleRig(t), t.TempDir(), strconv.Itoa(machine.Base(1)+1)
	r.expect(0, nil, "run shop --node n2 --count 1 --port "+port+" --ready-after 1ms --stdin-open --env A=1 --env B=2 --env C=${PORT} --dir "+dir, "/bin/cat")
	r.expect(0, nil, "stop shop")
	out, _ := r.expect(3, nil, "run --from shop/main --env B=9", "sh", "-c", `echo $SUPNODE_NODE $A $B $C $PWD; exit 3`)
	if want := "n2 1 9 " + port + " " + dir + "\n"; out != want {
		t.Errorf("got %q, want %q", out, want)
	}
	r.expect(1, nil, "run --from shop/none", "cat")
	r.expect(1, nil, "run --from shop", "/bin/forbidden")

	r.expect(0, nil, "run db --volumes data --dir ${VOLUME:data} --ready-after 1ms --stdin-open", "/bin/cat")
	r.expect(0, nil, "exec db", "sh", "-c", "echo rows > table")
	r.expect(0, nil, "stop db/main")
	if out, _ := r.expect(4, nil, "run --from db/main", "sh", "-c", "cat table; exit 4"); out != "rows\n" {
		t.Errorf("got %q, want the rows in the child's volume", out)
	}

	ctx, interrupt := context.WithCancel(t.Context())
	var shown transcript
	ended := make(chan int)
	go func() {
		ended <- new(cli.Program).Run(ctx, r.args("run --from shop", "sh", "-c", "echo started; sleep 999"), cli.IO{Out: &shown, Err: io.Discard})
	}()
	shown.await(t, "started")
	interrupt()
	if status := <-ended; status == 0 {
		t.Error("an interrupted command succeeded")
	}

	if out, errs := r.expect(0, strings.NewReader("input"), "run --from db/main", "sh", "-c", "cat; echo oops >&2"); out != "input" || !strings.HasPrefix(errs, "oops\n") {
		t.Errorf("got %q and %q, want the input and oops", out, errs)
	}
	if out, _ := r.expect(0, nil, "sup list -o json"); strings.Contains(out, "run-") || !strings.Contains(out, "shop") {
		t.Errorf("want only shop and db, got %s", out)
	}
}

// A write to a closed connection raises SIGPIPE just like one to a closed output.
func TestOneOffCommandEndsWithItsOutputNotWithSIGPIPE(t *testing.T) {
	t.Parallel()
	r := startConsoleRig(t)
	r.expect(0, nil, "run shop --node n2 --ready-after 1ms --stdin-open", "/bin/cat")
	start := func(words, script string) (*exec.Cmd, io.WriteCloser, io.ReadCloser) {
		client := exec.CommandContext(t.Context(), "/proc/self/exe", r.args(words, "sh", "-c", script)...)
		client.Env = append(os.Environ(), asSupnode+"=1")
		in, err1 := client.StdinPipe()
		out, err2 := client.StdoutPipe()
		if err := errors.Join(err1, err2, client.Start()); err != nil {
			t.Fatal(err)
		}
		if _, err := out.Read(make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
		return client, in, out
	}

	client, in, _ := start("run --from shop -i", "echo started; cat")
	if err := errors.Join(client.Process.Signal(syscall.SIGPIPE), in.Close(), client.Wait()); err != nil {
		t.Errorf("after a stray SIGPIPE: %v", err)
	}
	for _, words := range []string{"run --from shop", "run --from shop --stdin-open"} { // attached, and from the log
		client, _, out := start(words, "while echo more; do sleep 0.05; done")
		out.Close()
		if err := client.Wait(); client.ProcessState.ExitCode() != 1 {
			t.Errorf("%s with a closed output: got %v, want status 1", words, err)
		}
	}
	if out, _ := r.expect(0, nil, "sup list -o json"); strings.Contains(out, "run-") {
		t.Errorf("a command was left behind: %s", out)
	}
}

func TestOneOffCommandWaitsForASlowPipe(t *testing.T) {
	t.Parallel()
	r := startConsoleRig(t)
	r.expect(0, nil, "run shop --ready-after 1ms --stdin-open", "/bin/cat")
	slow, producer := openPipe(t)
	var out, errs transcript
	ended := make(chan int, 1)
	go func() {
		ended <- new(cli.Program).Run(t.Context(), r.args("run --from shop", "cat"), cli.IO{In: slow, Out: &out, Err: &errs})
	}()
	errs.await(t, "stdin")
	io.WriteString(producer, "dump")
	producer.Close()
	if status := <-ended; status != 0 || out.String() != "dump" {
		t.Errorf("got %d, %q and %q", status, &out, &errs)
	}
}

func TestAppWithASecretURLHasAConsoleAndIsRemoved(t *testing.T) {
	t.Parallel()
	r := startConsoleRig(t)
	r.expect(0, strings.NewReader("p@ss/word\n"), "secrets put db")
	_, warnings := r.expect(0, nil, "run shop --node n2 --volumes data --ready-after 1ms --stdin-open --secrets P=db --env URL=pg://u:${P}@db", "/bin/cat")
	if strings.Contains(warnings, "literally") {
		t.Errorf("an expanded variable got a warning: %s", warnings)
	}
	out, _ := r.expect(1, nil, "run --from shop", "sh", "-c", "echo $P $URL; exit 1")
	r.contains(out, "p@ss/word pg://u:p%40ss%2Fword@db\n")
	if out, _ = r.expect(0, nil, "ps shop --status ended -o json"); strings.Contains(out, "pg://") {
		t.Errorf("the cluster has stored the output of run --from: %s", out)
	}
	r.expect(1, nil, "run job --wait --secrets P=db --env URL=pg://u:${P}@db", "sh", "-c", "echo $P $URL; exit 1")
	out, _ = r.expect(0, nil, "ps job --status ended -o json")
	r.contains(out, "[redacted] pg://u:[redacted]@db")

	r.expect(2, strings.NewReader(""), "run --from shop -it", "sh")
	screen, tty := openTerminal(t)
	console.Resize(tty, console.Size{Rows: 33, Columns: 99})
	client := exec.CommandContext(t.Context(), "/proc/self/exe", r.args("run --from shop -it", "sh", "-c", `trap 'exit 7' INT; echo $TERM $(stty size)
		read line < /dev/tty; echo "[$line]"; until stty size | grep ^44; do sleep 0.05; done; while :; do sleep 0.05; done`)...)
	client.Env = append(os.Environ(), asSupnode+"=1", "TERM=vt100")
	client.Stdin, client.Stdout, client.Stderr = tty, tty, tty
	client.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if err := client.Start(); err != nil {
		t.Fatal(err)
	}
	var shown transcript
	go io.Copy(&shown, screen) // ends when tty is closed
	shown.await(t, "vt100 33 99")
	screen.WriteString("typed\r")
	shown.await(t, "[typed]")
	console.Resize(tty, console.Size{Rows: 44, Columns: 111})
	shown.await(t, "44 111")
	screen.WriteString("\x03")
	if err := client.Wait(); client.ProcessState.ExitCode() != 7 {
		t.Errorf("got %v, want status 7: %s", err, &shown)
	}

	out, _ = r.expect(0, nil, "show shop")
	r.contains(out, "shop/main")
	out, _ = r.expect(0, nil, "show shop/main")
	r.contains(out, "pg://u:${P}@db")
	r.expect(1, nil, "rm shop")
	_, hint := r.expect(0, nil, "rm shop --force")
	r.contains(hint, "volume shop/data is kept")
	r.expect(1, nil, "show shop")
	r.expect(0, nil, "volumes rm shop/data --yes")
}

func TestOneOffCommandNamesTheStartThatItWaitsFor(t *testing.T) {
	t.Parallel()
	r, dir := startConsoleRig(t), t.TempDir()
	manifest, migrated := filepath.Join(dir, "shop.yaml"), filepath.Join(dir, "migrated")
	const web = `{id: web, command: /bin/cat, stdin_open: true, volumes: [data]}` // the volume makes the job a sibling
	migrate := `{id: migrate, command: /bin/cat, stdin_open: true, init_timeout: 1h, ready: {command: [/bin/cat, ` + migrated + `]}}`
	expect.NoError(t, os.WriteFile(manifest, []byte("{name: shop, children: ["+web+"]}"), 0o644))
	r.expect(0, nil, "apply --watch 0 "+manifest)

	expect.NoError(t, os.WriteFile(manifest, []byte("{name: shop, children: ["+web+", "+migrate+"]}"), 0o644))
	var deploy, out, errs transcript
	ended := make(chan int, 2)
	go func() {
		ended <- new(cli.Program).Run(t.Context(), r.args("apply --watch 0 "+manifest), cli.IO{Out: &deploy, Err: &deploy})
	}()
	await.True(t, "the migration has begun", func() bool {
		children, _ := r.expect(0, nil, "ps shop")
		return strings.Contains(children, "shop/migrate")
	})
	go func() {
		ended <- new(cli.Program).Run(t.Context(), r.args("run --from shop/web", "sh", "-c", "echo done"), cli.IO{Out: &out, Err: &errs})
	}()
	errs.await(t, "waiting: shop/migrate is starting")
	expect.NoError(t, os.WriteFile(migrated, nil, 0o644))
	if first, second := <-ended, <-ended; first != 0 || second != 0 || out.String() != "done\n" {
		t.Errorf("got %d, %d, %q and %q; apply printed %q", first, second, &out, &errs, &deploy)
	}
}

// The output is not in the log while the client is attached, so nothing can complete a dump.
func TestOneOffCommandFailsIfItsOutputMayBeIncomplete(t *testing.T) {
	t.Parallel()
	r, proceed := startConsoleRig(t), filepath.Join(t.TempDir(), "proceed")
	r.expect(0, nil, "run shop --ready-after 1ms --stdin-open", "/bin/cat")
	link := relay.New(t, strings.TrimPrefix(r.addr, "http://"))
	r.addr = link.Addr
	args := r.args("run --from shop", "sh", "-c", "echo first; until test -e "+proceed+"; do sleep 0.05; done")
	var out, errs transcript
	ended := make(chan int, 1)
	go func() { ended <- new(cli.Program).Run(t.Context(), args, cli.IO{Out: &out, Err: &errs}) }()
	out.await(t, "first")
	link.Cut()
	errs.await(t, "reading the output from the log")
	expect.NoError(t, os.WriteFile(proceed, nil, 0o600))
	if status := <-ended; status != 1 || !strings.Contains(errs.String(), "may have been lost") {
		t.Errorf("got status %d and %q, want 1 and a message about the lost output", status, &errs)
	}
}
