package notify

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"text/template"
	"time"

	"github.com/supnode/supnode/internal/health"
	clusterview "github.com/supnode/supnode/node/internal/consensus/view"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/expect"
)

// after makes a change, lets time pass, and checks the messages that were posted meanwhile. It returns
// the number of heartbeats.
func (w *world) after(change func(), d time.Duration, posts ...string) int {
	w.t.Helper()
	w.mu.Lock()
	change()
	w.posts, w.beats = nil, 0
	w.mu.Unlock()
	time.Sleep(d)
	synctest.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	if !slices.Equal(w.posts, posts) {
		w.t.Errorf("posted %q, want %q", w.posts, posts)
	}
	return w.beats
}

func (w *world) have(problems ...service.Problem) func() { return func() { w.problems = problems } }

var (
	down = service.Problem{Supervisor: "shop", Kind: "service_down", Severity: health.Critical, Detail: "shop/web is down"}
	low  = service.Problem{Node: "n2", Kind: "disk_low", Severity: health.Warning, Detail: "900 MiB are free"}
)

func TestProblemIsPostedOnceAfterAMinuteAndWhenItEnds(t *testing.T) {
	inWorld(t, func(w *world) {
		w.after(w.have(down), 50*time.Second)
		w.after(w.have(), time.Hour)
		w.after(w.have(low, down, down), 80*time.Second, "firing service_down, firing disk_low")
		lower := low
		lower.Detail = "800 MiB are free"
		w.after(w.have(lower, down), time.Hour)
		w.after(w.have(lower), 40*time.Second, "resolved service_down")
		w.after(w.have(), time.Hour, "resolved disk_low")
	})
}

func TestProblemOfASilentNodeDoesNotEnd(t *testing.T) {
	for _, kind := range []string{"node_down", "server_down", "unreachable"} {
		inWorld(t, func(w *world) {
			w.after(w.have(low), 2*time.Minute, "firing disk_low")
			w.after(w.have(service.Problem{Node: low.Node, Kind: kind, Severity: health.Warning}), time.Hour, "firing "+kind)
			w.after(w.have(), time.Hour, "resolved "+kind+", resolved disk_low")
		})
	}
}

func TestHeartbeatNeedsALeaderWithoutCriticalProblems(t *testing.T) {
	inWorld(t, func(w *world) {
		got := []int{
			w.after(w.have(low), 10*time.Minute, "firing disk_low"),
			w.after(w.have(low, down), 10*time.Minute, "firing service_down"),
			w.after(w.have(), 10*time.Minute, "resolved service_down, resolved disk_low"),
			w.after(func() { w.leader = "n2" }, 10*time.Minute),
			w.after(func() { w.leader = "" }, 10*time.Minute, "firing no_leader"),
		}
		if want := []int{20, 0, 20, 0, 0}; !slices.Equal(got, want) {
			w.t.Errorf("heartbeats: %v, want %v", got, want)
		}
	})
}

func TestFailedPostIsAProblemAndIsRetried(t *testing.T) {
	inWorld(t, func(w *world) {
		w.after(func() { w.broken, w.problems = true, []service.Problem{low, down} }, time.Hour)
		if got := strings.Join(*w.servers["n1"].service.failure.Load(), "\n"); !strings.Contains(got, "webhook: connection refused") || strings.Contains(got, "t0ken") {
			w.t.Errorf("the problem is %q", got)
		}
		w.after(w.have(down), time.Hour)
		w.after(func() { w.broken = false }, time.Hour, "firing service_down, resolved disk_low")
		if got := *w.servers["n1"].service.failure.Load(); len(got) > 0 {
			w.t.Errorf("the problem remains: %q", got)
		}
	})
}

func TestMessagesAreBoundedAndMentionNoUser(t *testing.T) {
	var tr tracker
	var many []service.Problem
	for i := range 10 * maxTracked {
		many = append(many, service.Problem{Supervisor: sup.Name(fmt.Sprint("s", i)), Severity: health.Warning,
			Detail: "<!channel> @all web@sha256:1\n" + strings.Repeat("é", 1000)})
	}
	tr.see(time.Unix(0, 0), many, nil)
	tr.see(time.Unix(60, 0), many, nil)
	m := newService("n1", nil, clusterview.View{Cluster: "c"}).compose(tr.changes(time.Unix(60, 0)))
	body, _ := json.Marshal(m)
	if n := len([]rune(m.Text)); n > 2000 || len(body) > 16<<10 || len(m.Problems) == 0 || len(tr.problems) != maxTracked {
		t.Errorf("%d characters, %d changes, %d tracked problems", n, len(m.Problems), len(tr.problems))
	}
	if !strings.Contains(m.Text, "\nwarning: &lt;!channel&gt; @\u200ball web@sha256:1 é") {
		t.Errorf("the text is %q", m.Text)
	}
}

func TestWrongTargetsAreRefused(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/t0ken/moved":
			http.Redirect(w, r, "/", http.StatusMovedPermanently)
		case "/t0ken/gone":
			w.WriteHeader(http.StatusNotFound)
			io.WriteString(w, r.URL.Path)
		}
	}))
	defer server.Close()
	s := newService("n1", nil, clusterview.View{Cluster: "c"})
	s.client.Transport = server.Client().Transport
	for want, to := range map[string]Targets{
		"webhook: use an http":   {Webhook: "chat.test/t0ken"},
		"heartbeat: use an http": {Webhook: server.URL, Heartbeat: "file:///t0ken"},
		"at most 2048 bytes":     {Webhook: server.URL + "/" + strings.Repeat("t0ken", 500)},
		"answered 301":           {Webhook: server.URL + "/t0ken/moved"},
		"answered 404":           {Heartbeat: server.URL + "/t0ken/gone"},
	} {
		p := s.try(t.Context(), to)
		if p == nil || strings.Contains(p.Error(), "t0ken") {
			t.Fatalf("%s: got %v", want, p)
		}
		expect.Error(t, p, want)
	}
}

func TestSecondOutageOfAnAppIsPostedAfterItsCause(t *testing.T) {
	inWorld(t, func(w *world) {
		mailer, db := down.About("shop/mailer"), down.About("shop/db")
		lost := health.NodeDown.Complete(health.Problem{Node: "n3"})
		route := health.RouteFailing.Complete(health.Problem{Supervisor: "shop"})
		w.after(w.have(mailer), time.Hour, "firing service_down")
		w.after(w.have(low, route, mailer, db, lost), time.Hour, "firing node_down, firing service_down, firing route_failing, firing disk_low")
		w.after(w.have(low, mailer), time.Hour, "resolved node_down, resolved service_down, resolved route_failing")
	})
}

func TestEveryMinuteHasAHeartbeatDespiteSlowChecks(t *testing.T) {
	for _, delay := range []time.Duration{300 * time.Millisecond, 3 * time.Second, checkTimeout} {
		inWorld(t, func(w *world) {
			for minute := range 100 {
				if w.after(func() { w.delay = delay }, time.Minute) == 0 {
					w.t.Errorf("with checks of %s, minute %d has no heartbeat", delay, minute)
				}
			}
			w.after(func() { w.delay = 0 }, time.Minute)
		})
	}
}

func TestNtfyGetsATemplateUnlessTheURLHasOne(t *testing.T) {
	shown := make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var body any
		var text strings.Builder
		message := template.Must(template.New("").Parse(cmp.Or(r.Header.Get("X-Message"), r.URL.Query().Get("m"))))
		if err := errors.Join(json.NewDecoder(r.Body).Decode(&body), message.Execute(&text, &body)); err != nil {
			t.Error(err)
		}
		shown <- text.String()
	}))
	defer server.Close()
	s := newService("n1", nil, clusterview.View{Cluster: "c"})
	s.client.Transport = server.Client().Transport
	for path, want := range map[string]string{"/ops": "supnode on n1 reports:\nwarning: a < b\ncluster c", "/ops?tpl=1&m={{.from}}": "n1"} {
		expect.NoError(t, s.post(t.Context(), server.URL+path, s.compose([]change{{subject: subject{Severity: health.Warning}, Detail: "a < b"}})))
		if got := <-shown; got != want {
			t.Errorf("%s shows %q, want %q", path, got, want)
		}
	}
}
