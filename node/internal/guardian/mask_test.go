//go:build linux

package guardian

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/supnode/supnode/internal/host/inplace"
	"github.com/supnode/supnode/internal/lease"
	"github.com/supnode/supnode/internal/secret"
	"github.com/supnode/supnode/internal/stream/console"
	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/boottime"
	"github.com/supnode/supnode/node/internal/guardian/internal/logstore"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	databaseURL = "postgres://shop:kq7V%40w2xT@db.internal/shop"
	loginError  = "db.internal refuses kq7V@w2xT"
	maskedError = "db.internal refuses " + secret.Redacted
)

// A credentialSource is a way in which a command gets databaseURL. Compose uses env_secret and arg_secrets.
type credentialSource struct {
	program Program
	secrets []lease.Secret
}

func credentialSources(t *testing.T) map[string]credentialSource {
	file, entry := t.TempDir()+"/env", []byte("URL="+databaseURL)
	must(0, os.WriteFile(file, entry, 0o600))
	return map[string]credentialSource{
		"env":         {program: Program{Env: map[string]string{"URL": databaseURL}}},
		"env_file":    {program: Program{EnvFile: []string{file}}},
		"secrets":     {secrets: []lease.Secret{{Name: "db", Variables: []string{"URL"}, Value: []byte(databaseURL)}}},
		"env_secret":  {Program{EnvSecret: "db"}, []lease.Secret{{Name: "db", Value: entry}}},
		"arg_secrets": {Program{ArgSecrets: map[string]string{"URL": "db"}}, []lease.Secret{{Name: "db", Value: []byte(databaseURL)}}},
	}
}

func (c credentialSource) run(r *rig, script string) agent.Spawn {
	c.program.Command, c.program.Args = "/bin/sh", []string{"-c", script}
	r.index++
	s := spawnOf(r.session, fmt.Sprint("c", r.index), r.index, c.program)
	s.Secrets = c.secrets
	r.Spawn(s)
	return s
}

func TestEveryExcerptMasksEverySource(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	const fail, stay = "echo " + loginError + "; exit 1", "exec sleep 1000"
	r := newRig(t)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		conn, _, _ := http.NewResponseController(w).Hijack()
		fmt.Fprintf(conn, "HTTP/1.0 500 %s\r\n\r\n", loginError)
		conn.Close()
	}))
	defer server.Close()
	probedBy := func(probe sup.Liveness) func(credentialSource) string {
		probe.Interval, probe.Timeout, probe.Failures = sup.Of(time.Minute), sup.Of(time.Minute/2), 1
		return func(c credentialSource) string {
			c.program.Liveness = &probe
			return r.waitEnd(c.run(r, stay)).Detail
		}
	}
	running := func(c credentialSource) agent.Spawn {
		s := c.run(r, stay)
		r.waitStarted(s)
		return s
	}
	null := must(os.Open(os.DevNull))
	defer null.Close()
	enter := func(c credentialSource, program string) (mask secret.Mask, err error) {
		s, streams := running(c), console.Streams{Files: [3]*os.File{null, null, null}, Mask: &mask}
		_, err = r.Exec(t.Context(), s.Key, s.Inc, console.ExecRequest{Command: []string{program}}, streams)
		return mask, err
	}
	places := map[string]func(credentialSource) string{
		"last output":   func(c credentialSource) string { return r.waitEnd(c.run(r, fail)).Output },
		"failed deploy": func(c credentialSource) string { return r.FailedOutput(r.waitEnd(c.run(r, fail)).Key, time.Hour) },
		"failed start": func(c credentialSource) string {
			c.program.Ready = &sup.Ready{Exit: true}
			return r.waitEnd(c.run(r, fail)).Detail
		},
		"command probe": probedBy(sup.Liveness{Command: []string{"/bin/sh", "-c", fail}}),
		"HTTP probe":    probedBy(sup.Liveness{HTTP: server.URL}),
		"truncated status": func(c credentialSource) string {
			s := running(c)
			return r.findTask(s.Key, s.Inc).maskStatus(fmt.Sprintf("%202s", loginError)[:200])
		},
		"error of exec": func(c credentialSource) string {
			_, err := enter(c, "/"+loginError)
			return fmt.Sprint(err)
		},
		"backup": func(c credentialSource) string { return must(enter(c, "/bin/sh")).Apply(loginError) },
	}
	for name, source := range credentialSources(t) {
		for place, excerpt := range places {
			if got := excerpt(source); !strings.Contains(got, maskedError) || strings.Contains(got, "kq7V") {
				t.Errorf("%s, %s: got %q", name, place, got)
			}
		}
	}
}

func TestRestartInPlaceKeepsTheMask(t *testing.T) {
	config := Config{Logger: hclog.NewNullLogger(), Logs: logstore.NewLogs(t.TempDir(), LogConfig{}, hclog.NewNullLogger())}
	for name, source := range credentialSources(t) {
		for _, file := range source.program.EnvFile {
			must(0, os.Remove(file))
		}
		handed := newCredentials(lease.Spawn{}, secret.Find("URL", databaseURL)).save()
		saved := savedTask{Spawn: spawnOf(sup.Session{}, "c", 1, source.program).Spawn}
		saved.Spawn.Secrets = source.secrets
		saved.Running = &savedProcess{Program: must(json.Marshal(source.program)), Tail: []byte(loginError), Credentials: handed}
		for restart := range 2 {
			r, h := newRunner(config, nil, -1, new(boottime.Alarm), nil, nil), &inplace.Handover{}
			must(0, r.restore(&saved, h, 0))
			task := r.sentTasks()[0]
			task.output.pump()
			task.exit.tail = &task.output.tail
			r.failedRuns.record(task.spawn.Key, task.excerptSource())
			if got := r.FailedOutput(task.spawn.Key, time.Hour); got != maskedError {
				t.Errorf("%s, restart %d: got %q, want %q", name, restart, got, maskedError)
			}
			saved = must(task.save(h))
		}
	}
}
