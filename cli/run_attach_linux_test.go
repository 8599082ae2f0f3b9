//go:build integration

package cli_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/cli"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

// openPipe returns a pipe that stays open until the test ends.
func openPipe(t *testing.T) (*io.PipeReader, *io.PipeWriter) {
	r, w := io.Pipe()
	t.Cleanup(func() { w.Close() })
	return r, w
}

// through returns the rig with its API behind a proxy, which first offers each request to intercept.
func (r consoleRig) through(intercept func(http.ResponseWriter, *http.Request) (handled bool)) consoleRig {
	target, _ := url.Parse(r.addr)
	proxy := httputil.NewSingleHostReverseProxy(target)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if !intercept(w, q) {
			q.Header["X-Forwarded-For"] = nil // the node has no tokens
			proxy.ServeHTTP(w, q)
		}
	}))
	r.Cleanup(server.Close)
	r.addr = server.URL
	return r
}

func TestJobStreams(t *testing.T) {
	t.Parallel()
	r, dir := startConsoleRig(t), t.TempDir()
	for _, at := range []string{"n1", "n3"} { // n3 is remote and allows no consoles
		job := "run job --wait --node " + at
		out, errs := r.expect(7, strings.NewReader("input\n"), job, "/bin/sh", "-c", "cat; echo oops >&2; exit 7")
		if out != "input\n" || !strings.HasPrefix(errs, "oops\n") {
			t.Errorf("got %q and %q, want the input and oops", out, errs)
		}
		log, _ := r.expect(0, nil, "logs job/main")
		r.contains(log, "input\n")
		r.contains(log, "oops\n")
		data := strings.Repeat("\x00\xff\r\n\x1b", 1<<20)
		if out, _ := r.expect(0, strings.NewReader(data), job, "/bin/cat"); out != data {
			t.Errorf("got %d bytes, want the %d of the input", len(out), len(data))
		}
		idle, _ := openPipe(t)
		for _, in := range []io.Reader{nil, idle, endless{}} { // it exits before the client attaches
			if out, errs := r.expect(0, in, job, "/bin/sh", "-c", "echo oops >&2"); out != "" || !strings.HasPrefix(errs, "oops\n") {
				t.Errorf("got %q and %q, want only oops on stderr", out, errs)
			}
		}
	}

	// Without its client, a job continues only if it has all its input.
	for name, complete := range map[string]bool{"whole": true, "cut": false} {
		ctx, leave := context.WithCancel(t.Context())
		in, script := io.Reader(strings.NewReader("x\n")), "cat; echo started; until [ -e gone ]; do sleep 0.05; done; echo later >&2; touch whole"
		if !complete {
			idle, _ := openPipe(t)
			in, script = io.MultiReader(in, idle), "echo started; cat; touch cut"
		}
		var shown transcript
		ended := make(chan int)
		go func() {
			ended <- new(cli.Program).Run(ctx, r.args("run "+name+" --wait --node n2 --dir "+dir, "/bin/sh", "-c", script), cli.IO{In: in, Out: &shown, Err: io.Discard})
		}()
		shown.await(t, "started")
		leave()
		<-ended
		if err := os.WriteFile(filepath.Join(dir, "gone"), nil, 0o600); complete && err != nil {
			t.Fatal(err)
		}
		await.True(t, name+" has ended", func() bool {
			out, _ := r.expect(0, nil, "sup show -o json "+name)
			return strings.Contains(out, `"status": "stopped"`)
		})
		os.Remove(filepath.Join(dir, "gone"))
		if _, err := os.Stat(filepath.Join(dir, name)); (err == nil) != complete {
			t.Errorf("%s: got %v for the file that the job writes last", name, err)
		}
	}

	_, errs := r.expect(2, strings.NewReader("x"), "run job --wait --restart transient", "/bin/cat")
	r.contains(errs, "takes no input")
	for flag, script := range map[string]string{ // cat ends only if stdin does
		"--restart transient": "cat; echo oops >&2; echo data",
		"--stdin-open":        "timeout 0.2 cat || echo data; echo oops >&2",
	} {
		out, errs := r.expect(0, nil, "run job --wait "+flag, "/bin/sh", "-c", script)
		if out != "data\n" || !strings.Contains(errs, "oops\n") {
			t.Errorf("with %s: got %q and %q, want data on stdout and oops on stderr", flag, out, errs)
		}
	}
	both, err := os.Create(filepath.Join(dir, "both")) // as after 2>&1
	if err != nil {
		t.Fatal(err)
	}
	defer both.Close()
	alternate := r.args("run job --wait --restart transient", "/bin/sh", "-c", "for i in 1 2 3; do echo o$i; echo e$i >&2; done")
	new(cli.Program).Run(t.Context(), alternate, cli.IO{Out: both, Err: both})
	text, _ := os.ReadFile(both.Name())
	r.contains(string(text), "o1\ne1\no2\ne2\no3\ne3\n")

	old := r.through(func(w http.ResponseWriter, q *http.Request) bool {
		if q.URL.Path == "/v1/cluster" {
			io.WriteString(w, `{"version": 4}`)
		}
		return q.URL.Path == "/v1/cluster"
	})
	_, errs = old.expect(2, strings.NewReader("x"), "run job --wait", "/bin/cat")
	r.contains(errs, "supnode cluster upgrade")
	if out, _ := old.expect(0, nil, "run job --wait", "/bin/sh", "-c", "echo merged >&2"); out != "merged\n" {
		t.Errorf("got %q from the log", out)
	}
}

func TestJobStreamsTimeOut(t *testing.T) {
	machine.SkipUnlessLong(t)
	t.Parallel()
	r := startConsoleRig(t)
	noUpgrades := r.through(func(_ http.ResponseWriter, q *http.Request) bool {
		q.Header.Del("Upgrade")
		return false
	})
	idle, _ := openPipe(t)
	slow, writer := openPipe(t)
	defer time.AfterFunc(8*time.Second, func() { io.WriteString(writer, "late"); writer.Close() }).Stop()
	cases := []struct {
		rig         consoleRig
		words       string
		in          io.Reader
		status      int
		out, stderr string
	}{
		{r, "run idle --wait", idle, 0, "done\n", "closed the job's stdin"},
		{r, "run slow --wait -i", slow, 0, "latedone\n", "exited: normal"},
		{noUpgrades, "run optional --wait", nil, 0, "done\n", "from the log"},
		{noUpgrades, "run required --wait", strings.NewReader("x"), 137, "", "before the end of its input"},
	}
	ended := make(chan struct{})
	for _, c := range cases {
		go func() {
			defer func() { ended <- struct{}{} }()
			var out, errs transcript
			status := new(cli.Program).Run(t.Context(), c.rig.args(c.words, "/bin/sh", "-c", "cat; echo done"), cli.IO{In: c.in, Out: &out, Err: &errs})
			if status != c.status || out.String() != c.out || !strings.Contains(errs.String(), c.stderr) {
				t.Errorf("%s: got %d, %q and %q", c.words, status, &out, &errs)
			}
		}()
	}
	for range cases {
		<-ended
	}
}

func TestLogOfAJobKeepsItsOutputsApart(t *testing.T) {
	machine.SkipUnlessLong(t) // a job waits 15 seconds for its client
	t.Parallel()
	r := startConsoleRig(t).through(func(_ http.ResponseWriter, q *http.Request) bool {
		q.Header.Del("Upgrade")
		return false
	})
	out, errs := r.expect(0, nil, "run dump --wait", "/bin/sh", "-c", "printf da; echo notice >&2; echo ta")
	if out != "data\n" || !strings.Contains(errs, "from the log") || !strings.Contains(errs, "\nnotice\n") {
		t.Errorf("run --wait without upgrades printed %q and %q, want data on stdout and the notice on stderr", out, errs)
	}
}
