package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/internal/host/localpeer"
	"github.com/supnode/supnode/test/expect"
)

// cluster is a fake node with scripted responses.
type cluster struct {
	answers map[string]string // "METHOD path?query" → "STATUS body"
	asked   []string          // with bodies
}

func (c *cluster) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	line := r.Method + " " + r.URL.RequestURI()
	c.asked = append(c.asked, strings.TrimSpace(line+" "+string(body)))
	answer, ok := c.answers[line]
	if !ok {
		answer = `404 {"title": "Not found", "status": 404, "detail": "` + r.URL.Path + `", "code": "not_found"}`
	}
	var status int
	fmt.Sscanf(answer, "%d", &status)
	_, text, _ := strings.Cut(answer, " ")
	w.WriteHeader(status)
	io.WriteString(w, text)
}

// run runs a command line as a shell would split it at spaces ('…' kept together).
func run(t *testing.T, line, stdin string) (status int, stdout, stderr string) {
	t.Helper()
	args := []string{} // with nil, cobra would read os.Args
	for _, m := range regexp.MustCompile(`'([^']*)'|(\S+)`).FindAllStringSubmatch(line, -1) {
		args = append(args, m[1]+m[2])
	}
	var out, err bytes.Buffer
	status = new(Program).Run(context.Background(), args, IO{In: strings.NewReader(stdin), Out: &out, Err: &err})
	return status, out.String(), err.String()
}

// fakeNode serves scripted responses, and returns the node and the flag that selects it.
func fakeNode(t *testing.T, answers map[string]string) (c *cluster, addrFlag string) {
	c = &cluster{answers: answers}
	s := httptest.NewServer(c)
	t.Cleanup(s.Close)
	return c, " --addr=" + s.URL
}

// TestCommands runs golden scripts. A "= METHOD path" line defines a response. A "$ supnode …" line
// is run, and its requests and output are compared with the lines that follow.
func TestCommands(t *testing.T) { expect.Scripts(t, "testdata/*.txt", play) }

func play(t *testing.T, script string) string {
	c := &cluster{answers: map[string]string{}}
	s := httptest.NewServer(c)
	defer s.Close()
	t.Setenv("SUPNODE_ADDR", s.URL)
	t.Setenv("SUPNODE_TOKEN", "")
	root, err := filepath.Abs("..")
	expect.NoError(t, err)
	t.Setenv("GIT_CEILING_DIRECTORIES", root) // the remote of this checkout would become the origin of the manifests
	var out strings.Builder
	stdin := ""
	for _, line := range strings.Split(script, "\n") {
		switch {
		case strings.HasPrefix(line, "#"), line == "":
			if line != "" {
				fmt.Fprintln(&out, line)
			}
		case strings.HasPrefix(line, "= "):
			fmt.Fprintln(&out, line)
			words := strings.SplitN(line[2:], " ", 3)
			c.answers[words[0]+" "+words[1]] = words[2]
		case strings.HasPrefix(line, "< "):
			fmt.Fprintln(&out, line)
			stdin = strings.ReplaceAll(line[2:], `\n`, "\n")
		case strings.HasPrefix(line, "$ supnode"):
			c.asked = nil
			status, stdout, stderr := run(t, strings.TrimPrefix(line, "$ supnode"), stdin)
			fmt.Fprintln(&out, line)
			for _, a := range c.asked {
				fmt.Fprintln(&out, "sent:   "+a)
			}
			for _, text := range []struct{ name, text string }{{"stdout: ", stdout}, {"stderr: ", stderr}} {
				for l := range strings.Lines(strings.ReplaceAll(text.text, s.URL, "http://NODE")) {
					fmt.Fprintln(&out, strings.TrimRight(text.name+strings.TrimRight(l, "\n"), " "))
				}
			}
			fmt.Fprintf(&out, "status: %d\n\n", status)
			stdin = ""
		}
	}
	return strings.TrimRight(out.String(), "\n") + "\n"
}

func TestJSONOutputMatchesResponse(t *testing.T) {
	t.Parallel()
	c := &cluster{answers: map[string]string{"GET /v1/supervisors/pool": `200 {"name":"pool","future":[1.50,"<&>"]}`}}
	s := httptest.NewServer(c)
	defer s.Close()
	status, out, _ := run(t, "sup show pool -o json --addr "+s.URL, "")
	var v map[string]any
	if status != 0 || json.Unmarshal([]byte(out), &v) != nil || !strings.Contains(out, "1.50") || !strings.Contains(out, `"<&>"`) {
		t.Errorf("%d %s", status, out)
	}
}

func TestAddressesAreTriedInOrder(t *testing.T) {
	t.Parallel()
	c := &cluster{answers: map[string]string{"GET /v1/status": `200 {"node":"n1","role":"leader","leader":"n1","term":1}`}}
	s := httptest.NewServer(c)
	defer s.Close()
	status, out, errs := run(t, "status --addr 127.0.0.1:1,"+s.URL, "")
	if status != 0 || !strings.Contains(out, "n1 (leader)") {
		t.Errorf("%d %s %s", status, out, errs)
	}
	status, _, errs = run(t, "status --addr 127.0.0.1:1", "")
	if status != 1 || !strings.Contains(errs, "http://127.0.0.1:1 can't be reached") {
		t.Errorf("%d %s", status, errs)
	}
}

func TestChangeWhoseAnswerIsLostIsPending(t *testing.T) {
	t.Parallel()
	s := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer s.Close()
	for addr, want := range map[string]int{s.URL: session.ExitPending, "127.0.0.1:1": session.ExitRefused} {
		status, _, errs := run(t, "scale shop/web 2 --addr "+addr, "")
		if status != want || strings.Contains(errs, "supnode wait shop") != (want == session.ExitPending) {
			t.Errorf("exit status %d, want %d: %s", status, want, errs)
		}
	}
}

// A restart waits for the child, but no longer than --timeout.
func TestRestartHonorsTimeout(t *testing.T) {
	t.Parallel()
	s := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	defer s.Close()
	status, _, errs := run(t, "children restart pool w1 --timeout 10ms --addr "+s.URL, "")
	if want := "supnode: pool/w1 did not restart within 10ms; the restart may still complete: supnode show pool w1\n"; status != 1 || errs != want {
		t.Errorf("%d %s", status, errs)
	}
}

func TestTokenIsSent(t *testing.T) {
	var got []string
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		got = append(got, r.Header.Get("Authorization"))
		io.WriteString(w, "{}")
	}))
	defer s.Close()
	t.Setenv("SUPNODE_TOKEN", "one")
	run(t, "sup list --addr "+s.URL, "")
	run(t, "sup list --token two --addr "+s.URL, "")
	if diff := cmp.Diff([]string{"Bearer one", "Bearer two"}, got); diff != "" {
		t.Error(diff)
	}
}

func TestConfigCheckStartsNothing(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "n1.yaml")
	write := func(text string) {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const good = "node: {name: n1, data_dir: ./data}\ncluster:\n  servers: [{name: n1, addr: 127.0.0.1:7101}]\n"
	write(good)
	open := file + ": warning: admin.listen 127.0.0.1:8101 has no tokens: any local user can control this cluster and run allowed commands as supnode's user; " +
		"set admin.tokens_file, or use admin.socket with admin.listen: off\n"
	if localpeer.Supported() {
		open = ""
	}
	status, out, errs := run(t, "config check "+file, "")
	want := file + " is valid: node n1, server 1 of 1; data in " + dir + "/data, node port 127.0.0.1:7101, admin http://127.0.0.1:8101\n"
	if status != 0 || out != want || errs != open {
		t.Errorf("%d\n%s\n%s%s", status, want, out, errs)
	}
	write(good + "exec: {enabled: true}\n")
	if status, _, errs := run(t, "config check "+file, ""); status != 0 || errs != open+file+": warning: exec.enabled without exec.allow: no command may run\n" {
		t.Errorf("%d %s", status, errs)
	}
	for _, command := range []string{"config check ", "start --config "} {
		write(good + "clutser: {}\n")
		status, _, errs := run(t, command+file, "")
		if want := "supnode: " + file + ":4:1: unknown key \"clutser\"; did you mean \"cluster\"?\n    4 | clutser: {}\n      | ^\n"; status != 2 || errs != want {
			t.Errorf("%s: %d\n%s\nwant\n%s", command, status, errs, want)
		}
		if status, _, errs := run(t, command+filepath.Join(dir, "no.yaml"), ""); status != 2 || !strings.Contains(errs, "no such file") {
			t.Errorf("%s: %d %s", command, status, errs)
		}
	}
	if entries, _ := os.ReadDir(dir); len(entries) != 1 {
		t.Errorf("unexpected files were created: %v", entries)
	}
}

func TestFollowContinuesUntilInterrupted(t *testing.T) {
	t.Parallel()
	ctx, interrupt := context.WithCancel(context.Background())
	defer interrupt()
	var resumed []string
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/events" || r.Header.Get("Accept") != "text/event-stream" {
			t.Errorf("asked for %s as %s", r.URL.Path, r.Header.Get("Accept"))
		}
		resumed = append(resumed, r.URL.Query().Get("since"))
		switch len(resumed) {
		case 1:
			io.WriteString(w, ": heartbeat\n\nid: 8\ndata: {\"id\":8,\"time\":\"2026-01-02T03:04:05Z\",\"type\":\"node_joined\",\"node\":\"n1\"}\n\n")
		case 2:
			w.WriteHeader(http.StatusServiceUnavailable)
			io.WriteString(w, `{"title":"The cluster has no leader","status":503,"detail":"none","code":"no_leader"}`)
		case 3:
			io.WriteString(w, "id: 9\ndata: {\"id\":9,\"time\":\"2026-01-02T03:04:06Z\",\"type\":\"node_left\",\"node\":\"n1\"}\n\n")
			http.NewResponseController(w).Flush()
			<-r.Context().Done()
		}
	}))
	defer s.Close()
	out := &watched{upon: "node_left", then: interrupt}
	var errs bytes.Buffer
	status := new(Program).Run(ctx, []string{"events", "--follow", "--since", "7", "--addr", s.URL}, IO{In: strings.NewReader(""), Out: out, Err: &errs})
	want := "2026-01-02\n03:04:05.000  node_joined            n1\n03:04:06.000  node_left              n1\n"
	if status != 0 || out.String() != want || strings.ReplaceAll(errs.String(), s.URL, "NODE") != "supnode: connection to NODE lost: event stream ended; retrying\n" {
		t.Errorf("%d\n%s%s", status, out, &errs)
	}
	if diff := cmp.Diff([]string{"7", "8", "8"}, resumed); diff != "" {
		t.Error(diff)
	}
}

// The stream has the events of all apps, so it begins after the history that the node has filtered.
func TestFollowOfOneAppSkipsTheHistoryOfOthers(t *testing.T) {
	t.Parallel()
	c, addr := fakeNode(t, map[string]string{
		"GET /v1/events?consistency=stale&path=shop&since=0": `200 {"events":[{"id":3,"supervisor":"shop"}],"next":900,"last_id":900}`,
	})
	_, out, _ := run(t, "events shop --follow -o json "+addr, "")
	if last := c.asked[len(c.asked)-1]; out != `{"id":3,"supervisor":"shop"}`+"\n" || last != "GET /v1/events?since=900" {
		t.Errorf("printed %q after the requests %q", out, c.asked)
	}
}

// watched calls then when upon is written.
type watched struct {
	bytes.Buffer
	upon string
	then func()
}

func (w *watched) Write(b []byte) (int, error) {
	n, err := w.Buffer.Write(b)
	if strings.Contains(w.String(), w.upon) {
		w.then()
	}
	return n, err
}

// An event ID beyond the newest one prints a notice, followed by the retained events.
func TestForeignEventID(t *testing.T) {
	t.Parallel()
	gone := `410 {"title":"Events are no longer retained","status":410,"detail":"event 900 is of another history","code":"events_compacted","bound":3}`
	c := &cluster{answers: map[string]string{
		"GET /v1/events?since=900": gone, "GET /v1/events?since=2": `200 {"events":[{"id":3,"type":"node_joined","node":"n1"}],"next":3,"last_id":3}`,
	}}
	s := httptest.NewServer(c)
	defer s.Close()
	status, out, errs := run(t, "events --since 900 --addr "+s.URL, "")
	if status != 0 || !strings.Contains(out, "node_joined") || !strings.Contains(errs, "event 900 is of another history; continuing from event 3\n") {
		t.Errorf("%d %q %q", status, out, errs)
	}
}

func TestFollowStopsOnRejection(t *testing.T) {
	t.Parallel()
	c := &cluster{answers: map[string]string{"GET /v1/events?since=1": `410 {"title":"Events are no longer retained","status":410,"detail":"begin at since=3","code":"events_compacted","bound":4}`}}
	s := httptest.NewServer(c)
	defer s.Close()
	if status, _, errs := run(t, "events --follow --since 1 --addr "+s.URL, ""); status != 1 || errs != "supnode: Events are no longer retained: begin at since=3\n" {
		t.Errorf("%d %s", status, errs)
	}
}

func TestCompletionAndVersionArePrinted(t *testing.T) {
	t.Parallel()
	if status, out, _ := run(t, "completion bash", ""); status != 0 || !strings.Contains(out, "__start_supnode") {
		t.Errorf("%d %.100s", status, out)
	}
	if status, out, _ := run(t, "version", ""); status != 0 || !strings.HasPrefix(out, "supnode ") {
		t.Errorf("%d %s", status, out)
	}
	if status, out, _ := run(t, "", ""); status != 0 || !strings.Contains(out, "Get started: supnode dev") {
		t.Errorf("%d %s", status, out)
	}
}

func TestRestoreOfAllVolumesFailsIfOneHasNoBackup(t *testing.T) {
	t.Parallel()
	const restorable = `"volumes":[{"node":"n1","backup":{"name":"shop/uploads","id":"a"}}]`
	for plan, want := range map[string]int{
		`{` + restorable + `}`:                           0,
		`{` + restorable + `,"missing":["shop/pgdata"]}`: 1,
		`{"missing":["shop/pgdata"]}`:                    1,
	} {
		s := httptest.NewServer(&cluster{answers: map[string]string{"POST /v1/backups/restore": "200 " + plan}})
		status, out, errs := run(t, "volumes restore --all --yes --addr "+s.URL, "")
		s.Close()
		if status != want || strings.Contains(out, "restored shop/uploads") != strings.Contains(plan, restorable) {
			t.Errorf("with the plan %s: got status %d, %q and %q, want status %d", plan, status, out, errs, want)
		}
	}
}
