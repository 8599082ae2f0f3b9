//go:build integration

package edges

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/machine"
	"github.com/supnode/supnode/test/process"
)

// program is the supnode that all tests run.
var program string

func TestMain(m *testing.M) { os.Exit(run(m)) }

func run(m *testing.M) (code int) {
	machine.ExitIfShort()
	machine.Parallel = 10 // many tests only wait for a timeout
	machine.Share()
	dir, err := os.MkdirTemp("", "supnode-edges-")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	if program, err = cluster.Build(dir, false); err != nil {
		panic(err)
	}
	code = m.Run()
	if err := closeSharedCluster(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = max(code, 1)
	}
	return code
}

// supnode runs the binary to completion.
func supnode(t *testing.T, args ...string) (status int, stdout, stderr string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(await.Context(t), await.Timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, args...)
	var out, complaints bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &complaints
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGQUIT) } // dumps its goroutines
	cmd.WaitDelay = 5 * time.Second
	err := cmd.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) || ctx.Err() != nil {
		t.Fatalf("supnode %s: %v\n%s%s", strings.Join(args, " "), err, &out, &complaints)
	}
	return cmd.ProcessState.ExitCode(), out.String(), complaints.String()
}

// refused runs a start that must fail, and returns its output.
func refused(t *testing.T, file string, status int, words ...string) string {
	t.Helper()
	got, _, output := supnode(t, "start", "--config", file)
	if got != status {
		t.Errorf("exit status %d, want %d", got, status)
	}
	wantOutput(t, output, words...)
	return output
}

// wantOutput checks that output contains the words and no stack trace.
func wantOutput(t *testing.T, output string, words ...string) {
	t.Helper()
	if err := harness.Lacks(output, words...); err != nil {
		t.Error(err)
	}
	for _, w := range []string{"panic:", "goroutine ", "SIGSEGV", "SIGBUS", "fatal error:", "%!"} {
		if strings.Contains(output, w) {
			t.Errorf("output contains %q:\n%s", w, output)
		}
	}
}

// start launches a node for a test of its startup checks, and kills it at the test's end. Other
// tests use the harness.
func start(t *testing.T, file string) *process.Process {
	t.Helper()
	return process.Start(t, exec.Command(program, "start", "--config", file))
}

// singleServer is a one-server cluster in its own directory.
type singleServer struct {
	dir, file, data string
	rpc, admin      string
}

// newSingleServer writes a config file; more is added to it.
func newSingleServer(t *testing.T, more string) singleServer {
	t.Helper()
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	l := singleServer{dir: dir, file: filepath.Join(dir, "n1.yaml"), data: filepath.Join(dir, "data"), rpc: machine.Addr(), admin: machine.Addr()}
	l.write(t, l.file, more)
	return l
}

func (l singleServer) write(t *testing.T, file, more string) {
	t.Helper()
	put(t, file, fmt.Sprintf("node: {name: n1, data_dir: %s}\ncluster: {lease_ttl: 10s, servers: [{name: n1, addr: %q}]}\nadmin: {listen: %q}\nexec: {enabled: true, allow: [/**]}\n%s",
		l.data, l.rpc, l.admin, more))
}

// configure merges settings, formatted like fmt.Sprintf, into a config file.
func configure(t *testing.T, file, settings string, args ...any) {
	t.Helper()
	expect.NoError(t, cluster.Configure(file, fmt.Sprintf(settings, args...)))
}

func put(t *testing.T, file, text string) {
	t.Helper()
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// within returns a context with the standard test timeout.
func within(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), await.Timeout) // also usable during cleanup
	t.Cleanup(cancel)
	return ctx
}
