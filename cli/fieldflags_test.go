package cli

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/supnode/supnode/supervisor"
)

// Every field of a command can be set with flags.
func TestEachFieldOfCommandHasFlags(t *testing.T) {
	t.Parallel()
	const digest = "sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
	lines := map[string][]string{
		"env":            {"--env=A=b=c", "--env=D="},
		"env_file":       {"--env-file=/a b", "--env-file=/c"},
		"network":        {"--network=private"},
		"networks":       {"--networks=front", "--networks=back"},
		"dns":            {"--dns=192.0.2.53"},
		"init":           {"--init=false"},
		"shm_size":       {"--shm-size=1GiB"},
		"hostname":       {"--hostname=db"},
		"tty":            {"--tty"},
		"tmpfs":          {"--tmpfs=/a:size=1m,ro", "--tmpfs=/t"},
		"env_secret":     {"--env-secret=vars"},
		"arg_secrets":    {"--arg-secrets=PW=db"},
		"dir":            {"--dir=/d"},
		"stop_signal":    {"--stop-signal=SIGINT"},
		"liveness":       {"--liveness-command=pg_isready -q", "--liveness-interval=2s", "--liveness-timeout=3s", "--liveness-failures=4", "--liveness-initial-delay=5s"},
		"limits":         {"--limits-memory=256MiB", "--limits-cpus=0.5", "--limits-pids=7", "--limits-open-files=99"},
		"ready":          {"--ready-tcp=127.0.0.1:80", "--ready-interval=2s", "--ready-timeout=3s"},
		"user":           {"--user=1000"},
		"umask":          {"--umask=022"},
		"stdin_open":     {"--stdin-open"},
		"group":          {"--group=www"},
		"watchdog":       {"--watchdog=30s"},
		"bundle":         {"--bundle=" + digest},
		"writable":       {"--writable"},
		"files":          {"--files=a=" + digest, "--files=b=secret:db", "--files=c=content:x=y", `--files=d={"content": "", "expand": true}`},
		"stop_signal_to": {"--stop-signal-to=main"},
		"normal_exit":    {"--normal-exit=0,3", "--normal-exit=5"},
		"image":          {"--image=nginx:1"},
		"pull_secret":    {"--pull-secret=login"},
		"container_port": {"--container-port=80"},
		"volumes":        {"--volumes=/a:/b", "-v", "/c,d:/e:ro"},

		"read_only":         {"--read-only"},
		"log":               {"--log=none"},
		"no_new_privileges": {"--no-new-privileges"},
	}
	want := supervisor.ExecArgs{Command: "/x", Args: []string{"-a"},
		Env: map[string]string{"A": "b=c", "D": ""}, EnvFile: []string{"/a b", "/c"}, Dir: "/d", StopSignal: "SIGINT",
		Liveness: &supervisor.Liveness{Command: []string{"pg_isready", "-q"}, Interval: 2e9, Timeout: 3e9, Failures: 4, InitialDelay: 5e9},
		Limits:   &supervisor.Limits{Memory: 256 << 20, CPUs: 0.5, PIDs: 7, OpenFiles: 99},
		Ready:    &supervisor.Ready{TCP: "127.0.0.1:80", Interval: 2e9, Timeout: 3e9},
		User:     "1000", Umask: "022", StdinOpen: true, StopSignalTo: supervisor.StopMain, NormalExit: []int{0, 3, 5},
		Group: "www", Network: supervisor.NetworkPrivate, Watchdog: 30e9, Bundle: digest, Writable: true, ReadOnly: true, NoNewPrivileges: true,
		Image: "nginx:1", PullSecret: "login", ContainerPort: 80, Volumes: []string{"/a:/b", "/c,d:/e:ro"},
		Init: new(false), ShmSize: 1 << 30, Hostname: "db", TTY: true, Tmpfs: []string{"/a:size=1m,ro", "/t"}, EnvSecret: "vars",
		Networks: []string{"front", "back"}, DNS: []string{"192.0.2.53"},
		Log: supervisor.LogNone, ArgSecrets: map[string]string{"PW": "db"},
		Files: map[string]supervisor.File{"a": {From: digest}, "b": {Secret: "db"}, "c": {Content: new("x=y")}, "d": {Content: new(""), Expand: true}},
	}
	var line []string
	for i := range reflect.TypeFor[supervisor.ExecArgs]().NumField() {
		field := reflect.TypeFor[supervisor.ExecArgs]().Field(i)
		name := field.Tag.Get("json")
		if name == "command" || name == "args,omitempty" || name == "mounts_only,omitempty" || name == "attach,omitempty" ||
			name == "terminal,omitempty" || name == "replaces,omitempty" || name == "account_of,omitempty" { // --wait, -it and --from set them
			continue
		}
		name = name[:len(name)-len(",omitempty")]
		if lines[name] == nil {
			t.Errorf("add a flag example for %s", name)
		}
		line = append(line, lines[name]...)
	}
	node, addr := fakeNode(t, map[string]string{"POST /v1/supervisors/p/children": "201 {}"})
	if status, _, errs := run(t, "children start p --id=w --entrypoint=/x"+addr+" '"+strings.Join(line, "' '")+"' -- -a", ""); status != 0 {
		t.Fatal(errs)
	}
	var spec supervisor.ChildSpec
	if err := json.Unmarshal([]byte(strings.SplitN(node.asked[0], " ", 3)[2]), &spec); err != nil {
		t.Fatal(err)
	}
	got, wrong := supervisor.ParseExecArgs(spec.Args)
	if diff := cmp.Diff(want, got); diff != "" || wrong != nil {
		t.Error(diff, wrong)
	}
}

// ./app resolves against the working directory. Relative file arguments cause a warning.
func TestCommandIsRelativeToWorkingDirectory(t *testing.T) {
	here := t.TempDir()
	t.Chdir(here)
	if err := os.WriteFile("app.py", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	asked := ""
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		asked += string(body)
		io.WriteString(w, "{}")
	}))
	defer s.Close()
	for line, c := range map[string]struct{ asks, warns string }{
		"run web -- ./app --x":                   {`"command":"` + here + `/app"`, ""},
		"run web -- python3 app.py":              {`"args":["app.py"]`, "--dir " + here},
		"run web --dir /srv -- python3 app.py":   {`"dir":"/srv"`, ""},
		"children start p --id w -- cat app.py":  {`"args":["app.py"]`, "--dir " + here},
		"children start p --id w -- cat /etc/os": {`"args":["/etc/os"]`, ""},
	} {
		asked = ""
		status, _, err := run(t, strings.Replace(line, " -- ", " --addr "+s.URL+" -- ", 1), "")
		if status != 0 || !strings.Contains(asked, c.asks) || !strings.Contains(err, c.warns) || c.warns == "" && err != "" {
			t.Errorf("%s: %d %q, asked %s", line, status, err, asked)
		}
	}
}
