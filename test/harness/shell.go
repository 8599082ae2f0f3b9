package harness

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
)

// scriptTimeout limits a script, and the calls that a test makes to its cluster.
const scriptTimeout = 3 * await.Timeout

// A Shell runs sh scripts for a test. A script stops at its first failing command. In a script,
// the function supnode runs the program $BINARY.
type Shell struct {
	testing.TB
	dir string
	env func() []string
}

// NewShell returns a shell that works in dir. It calls env before each script for more variables,
// such as BINARY and SUPNODE_ADDR.
func NewShell(t testing.TB, dir string, env func() []string) *Shell { return &Shell{t, dir, env} }

// Must ends the test if err is not nil.
func (s *Shell) Must(err error) {
	s.Helper()
	expect.NoError(s.TB, err)
}

// Path returns the path of a file in the shell's directory.
func (s *Shell) Path(name string) string { return filepath.Join(s.dir, name) }

// Write creates an executable file and its parents in the shell's directory, and returns its path.
func (s *Shell) Write(name, text string) string {
	s.Helper()
	path := s.Path(name)
	s.Must(errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o755)))
	return path
}

// Read returns the content of a file in the shell's directory.
func (s *Shell) Read(name string) string {
	s.Helper()
	text, err := os.ReadFile(s.Path(name))
	s.Must(err)
	return string(text)
}

// Try runs a script and returns its combined output without the surrounding white space.
func (s *Shell) Try(script string) (string, error) {
	out, err := s.sh(script)
	return strings.TrimSpace(out), err
}

// TryCLI runs supnode with arguments that need no quoting, and returns its exact combined output.
func (s *Shell) TryCLI(args ...string) (string, error) { return s.sh(`exec "$BINARY" "$@"`, args...) }

// CLI is like TryCLI, but expects success.
func (s *Shell) CLI(args ...string) string {
	s.Helper()
	out, err := s.TryCLI(args...)
	if err != nil {
		s.Fatalf("supnode %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return out
}

func (s *Shell) sh(script string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(await.Context(s), scriptTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", append([]string{"-ec", `supnode() { "$BINARY" "$@"; }; ` + script, "sh"}, args...)...)
	cmd.Dir = s.dir
	// The script's commands hold its output open, so they must end too.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.Env = append(append(os.Environ(), "SUPNODE_CONFIG_DIR="+s.dir), s.env()...)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// Run expects a script to succeed and to print the given words. It returns the output.
func (s *Shell) Run(script string, words ...string) string {
	s.Helper()
	out, err := s.Try(script)
	if s.Logf("%s\n%s", script, out); err != nil || Lacks(out, words...) != nil {
		s.Fatalf("error: %v; want success and %q", err, words)
	}
	return out
}

// Refuses expects a script to fail and to print the given words. It returns the output.
func (s *Shell) Refuses(script string, words ...string) string {
	s.Helper()
	out, err := s.Try(script)
	if s.Logf("%s\n%s", script, out); err == nil || Lacks(out, words...) != nil {
		s.Fatalf("error: %v; want a failure and %q", err, words)
	}
	return out
}

// Await repeats a script until it prints the given words, whatever its exit status. Without words,
// it repeats the script until it succeeds. It returns the last output.
func (s *Shell) Await(script string, words ...string) (out string) {
	s.Helper()
	var pause time.Duration
	await.Nil(s.TB, script, func() (err error) {
		time.Sleep(pause) // starting programs without a pause would slow down the nodes
		pause = min(2*pause+10*time.Millisecond, 200*time.Millisecond)
		if out, err = s.Try(script); len(words) == 0 && err != nil {
			return fmt.Errorf("%w:\n%s", err, out)
		}
		return Lacks(out, words...)
	})
	s.Logf("%s\n%s", script, out)
	return out
}

// Contains reports an error unless text has all of the words.
func (s *Shell) Contains(text string, words ...string) {
	s.Helper()
	if err := Lacks(text, words...); err != nil {
		s.Error(err)
	}
}

// Lacks returns an error that names the first of the words that text does not contain.
func Lacks(text string, words ...string) error {
	for _, word := range words {
		if !strings.Contains(text, word) {
			return fmt.Errorf("%q is not in:\n%s", word, text)
		}
	}
	return nil
}

var client = http.Client{Timeout: await.Timeout / 3, Transport: &http.Transport{DisableKeepAlives: true}}

// Get requests "HOST:PORT/PATH" on a new connection and returns the body. A status other than 200
// is an error.
func Get(addr string) (string, error) {
	res, err := client.Get("http://" + addr)
	if err != nil {
		return "", err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err == nil && res.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", res.Status, body)
	}
	return string(body), err
}
