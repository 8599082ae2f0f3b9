//go:build integration

package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
)

func shellChild(id, script, fields string) string {
	return fmt.Sprintf(`{"id": %q, "command": "/bin/sh", "args": ["-c", %q] %s}`, id, script, fields)
}

func getAs[T any](f *testAPI, path string) (v T) {
	f.t.Helper()
	w := f.ask(http.MethodGet, path, "")
	if err := json.Unmarshal(w.Body.Bytes(), &v); err != nil || w.Code != http.StatusOK {
		f.t.Fatalf("GET %s: %d %s", path, w.Code, w.Body)
	}
	return v
}

func TestExitEventsCarryCauseButNoOutput(t *testing.T) {
	t.Parallel()
	f, _ := startReal(t, 1)
	f.untilReady()
	f.must(http.StatusCreated, http.MethodPost, "/v1/supervisors", `{"name": "s"}`)
	const probe = `{"command": ["/bin/sh", "-c", "echo secret; exit 1"], "interval": "100ms", "failures": 1}`
	cases := map[sup.ChildID]struct{ script, fields, cause string }{
		"clean":    {"exit 0", "", "exit status 0"},
		"status":   {"exit 7", "", "exit status 7"},
		"signal":   {"kill -USR1 $$", "", "signal: user defined signal 1"},
		"early":    {"exit 3", `, "ready": {"notify": true}`, "ended before it was ready: exit status 3"},
		"slow":     {"sleep 999", `, "ready": {"notify": true}, "init_timeout": "300ms"`, "within 300ms"},
		"probe":    {"sleep 999", `, "liveness": ` + probe, "liveness probe failed"},
		"watchdog": {"sleep 999", `, "watchdog": "100ms"`, "watchdog timeout"},
		"missing":  {"true", `, "dir": "/secret"`, "failed to start"},
		"removed":  {"sleep 999", "", "removal requested"},
	}
	for id, c := range cases {
		child := shellChild(string(id), "echo secret; "+c.script, c.fields+`, "restart": "temporary"`)
		if w := f.ask(http.MethodPost, "/v1/supervisors/s/children", child); w.Code == http.StatusBadRequest {
			t.Fatal(w.Body)
		}
	}
	f.must(http.StatusNoContent, http.MethodDelete, "/v1/supervisors/s/children/removed", "")
	causes := map[sup.ChildID]string{}
	await.True(t, "all children to exit", func() bool {
		for _, e := range getAs[eventList](f, "/v1/events").Events {
			if e.Type == sup.EventChildStopped {
				causes[e.Child] = e.Cause
			}
		}
		return len(causes) == len(cases)
	})
	for id, c := range cases {
		if !strings.HasSuffix(causes[id], c.cause) {
			t.Errorf("%s: cause %q, want %q", id, causes[id], c.cause)
		}
	}
	if events := f.ask(http.MethodGet, "/v1/events", "").Body.String(); strings.Contains(events, "secret") {
		t.Errorf("the events expose output: %s", events)
	}
}

func TestActorExitCauses(t *testing.T) {
	t.Parallel()
	causes := map[sup.ChildID]string{
		"panics": "panic", "idles": "passivated while idle", "imitates": "failed with an error", "refuses": "failed to start",
	}
	running := make(chan struct{}, len(causes)) // delays a crash until the start has succeeded
	b := actor.New("exits", func(c *actor.Context, _ struct{}) (int, error) {
		switch c.Self().Key().Child {
		case "idles":
			c.PassivateAfter(time.Millisecond)
		case "panics":
			c.Go(func(context.Context) error { <-running; panic("secret") })
		case "imitates":
			c.Go(func(context.Context) error { <-running; return errors.New("guardian lost") })
		case "refuses":
			return 0, errors.New("panic room is locked")
		}
		return 0, nil
	})
	f, _ := startReal(t, 1, func(cfg *node.Config) {
		cfg.Behaviors = actor.NewRegistry()
		cfg.Behaviors.Register(b)
	})
	f.untilReady()
	f.must(http.StatusCreated, http.MethodPost, "/v1/supervisors", `{"name": "s"}`)
	for id, want := range causes {
		f.ask(http.MethodPost, "/v1/supervisors/s/children", fmt.Sprintf(`{"id": %q, "behavior": "exits", "restart": "temporary"}`, id))
		if id == "panics" || id == "imitates" {
			running <- struct{}{}
		}
		await.True(t, "the actor to exit", func() bool {
			for _, e := range getAs[eventList](f, "/v1/events").Events {
				if e.Type == sup.EventChildStopped && e.Child == id {
					if e.Cause != want {
						t.Errorf("%s: cause %q, want %q", id, e.Cause, want)
					}
					return true
				}
			}
			return false
		})
	}
}

func TestStatusMatchesWhatChildrenRecord(t *testing.T) {
	t.Parallel()
	f, _ := startReal(t, 1)
	f.untilReady()
	journal := filepath.Join(t.TempDir(), "journal")
	crashTwice := fmt.Sprintf(`echo $$ $SUPNODE_INCARNATION $(date +%%s%%N) >> %s; [ $(wc -l < %[1]s) -ge 3 ] && exec sleep 999; exit 1`, journal)
	f.must(http.StatusCreated, http.MethodPost, "/v1/supervisors", `{"name": "s", "children": [`+
		shellChild("flaky", crashTwice, "")+`,`+shellChild("job", "true", `, "restart": "transient"`)+`,
		{"id": "sub", "supervisor": {"children": [`+shellChild("web", "sleep 999", "")+`,`+
		shellChild("db", "exit 1", `, "backoff": {"initial": "1h", "max": "1h"}`)+`]}}]}`)
	awaitHealth := func(want sup.Health) {
		t.Helper()
		await.True(t, fmt.Sprintf("health %+v", want), func() bool { return *getAs[sup.Info](f, "/v1/supervisors/s").Health == want })
	}
	var runs [3]struct {
		pid         int
		incarnation uint64
		started     int64
	}
	await.True(t, "three runs", func() bool {
		text, _ := os.ReadFile(journal)
		in := strings.NewReader(string(text))
		for i := range runs {
			fmt.Fscan(in, &runs[i].pid, &runs[i].incarnation, &runs[i].started)
		}
		return runs[2].started != 0
	})
	awaitHealth(sup.Health{Status: sup.HealthDegraded, Ready: 2, Desired: 3, Crashing: 2})
	c := getAs[sup.ChildInfo](f, "/v1/supervisors/s/children/flaky")
	if c.PID != runs[2].pid || c.Incarnation != runs[2].incarnation || c.RestartCount != 2 ||
		c.LastExit.At.UnixNano() < runs[1].started || c.LastExit.At.UnixNano() > runs[2].started ||
		c.StartedAt.Before(c.LastExit.At) || c.StartedAt.After(time.Now()) {
		t.Errorf("the API reports %+v, the child recorded %+v", c, runs)
	}
	f.must(http.StatusOK, http.MethodPost, "/v1/supervisors/s/children/sub/stop", "")
	awaitHealth(sup.Health{Status: sup.HealthUnstable, Ready: 1, Desired: 1, Crashing: 1, Stopped: 2})
	f.must(http.StatusOK, http.MethodPost, "/v1/supervisors/s/children/flaky/restart", "")
	awaitHealth(sup.Health{Status: sup.HealthHealthy, Ready: 1, Desired: 1, Stopped: 2})
}

func TestLogPollFollowsMoves(t *testing.T) {
	t.Parallel()
	f, _ := startReal(t, 3)
	f.untilReady()
	var cursor, output, want string
	for _, node := range []string{"n1", "n2", "n1"} {
		f.must(http.StatusOK, http.MethodPut, "/v1/supervisors/s", `{"children": [`+
			shellChild("w", "echo $SUPNODE_NODE; exec sleep 999", `, "selector": {"node": "`+node+`"}`)+`]}`)
		want += node + "\n"
		await.True(t, "output from "+node, func() bool {
			w := f.ask(http.MethodGet, "/v1/supervisors/s/children/w/logs?poll=true&after="+cursor, "", "Accept: "+ndjson)
			for line := range strings.Lines(w.Body.String()) {
				var record logRecord
				if err := json.Unmarshal([]byte(line), &record); err != nil {
					t.Fatal(w.Body)
				}
				cursor, output = record.After, output+string(record.Data)
			}
			return len(output) >= len(want)
		})
		if output != want {
			t.Fatalf("got %q, want %q", output, want)
		}
	}
}
