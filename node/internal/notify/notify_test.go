package notify

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"text/template"
	"time"

	"github.com/supnode/supnode/format"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/health"
	clusterview "github.com/supnode/supnode/node/internal/consensus/view"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/virtualtime"
)

// world is the server n1 and the receiver of its calls.
type world struct {
	service.Node
	*Service
	t     *testing.T
	state *fsm.State

	mu       sync.Mutex
	leader   sup.NodeName
	problems []service.Problem
	broken   bool
	posts    []string
	beats    int
	delay    time.Duration // of a check
}

type fakeServer struct {
	service.Server
	w *world
}

func (s fakeServer) View(read func(*fsm.State)) { read(s.w.state) }
func (s fakeServer) IsLeader() bool             { return s.w.leaderName() == "n1" }
func (w *world) Server() service.Server         { return fakeServer{w: w} }

func (w *world) leaderName() sup.NodeName {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.leader
}

func (w *world) Problems(context.Context) ([]service.Problem, error) {
	w.mu.Lock()
	problems, delay := slices.Clone(w.problems), w.delay
	w.mu.Unlock()
	time.Sleep(delay)
	return problems, nil
}

func (w *world) RoundTrip(r *http.Request) (*http.Response, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	var m message
	switch {
	case w.broken:
		return nil, errors.New("connection refused")
	case r.Method == http.MethodGet:
		w.beats++
	case json.NewDecoder(r.Body).Decode(&m) == nil:
		var changes []string
		for _, c := range m.Problems {
			changes = append(changes, c.Status+" "+c.Kind)
		}
		w.posts = append(w.posts, strings.Join(changes, ", "))
	}
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
}

func inWorld(t *testing.T, test func(*world)) {
	virtualtime.Test(t, func(t *testing.T) {
		w := &world{t: t, leader: "n1", state: fsm.New()}
		value := []byte(`{"webhook": "http://chat.test/hooks/t0ken", "heartbeat": "http://monitor.test/t0ken"}`)
		w.state.Apply(1, fsm.Entry{Commands: []fsm.Command{
			{Bootstrap: &fsm.Bootstrap{Cluster: "c", Version: format.Version}},
			{Request: &fsm.Request{Key: "k"}, PutSecret: &fsm.PutSecret{Name: secretName, Value: value}},
		}})
		w.Service = New(&service.Host{Node: w, Peers: &peers.Client{Name: "n1"}}, func(x *fsm.Secret) ([]byte, error) { return x.Current.Value, nil })
		w.client.Transport, w.Service.leader = w, w.leaderName
		var known clusterview.View
		known.Records.Content = map[string]*fsm.Secret{secretName: w.state.Secret(secretName)}
		w.host.View = clusterview.New(known)
		go w.run(t.Context())
		time.Sleep(time.Second) // so that changes fall between the checks
		test(w)
	})
}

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

func TestFlappingProblemIsPostedOnce(t *testing.T) {
	inWorld(t, func(w *world) {
		for round := range 20 {
			var want []string
			if round == 2 {
				want = []string{"firing service_down"}
			}
			w.after(w.have(down), 10*time.Second, want...)
			w.after(w.have(), 20*time.Second)
		}
	})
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

func TestFormerLeaderPostsOnlyTheEndOfItsProblems(t *testing.T) {
	inWorld(t, func(w *world) {
		w.after(w.have(down), 2*time.Minute, "firing service_down")
		w.after(func() { w.leader, w.problems = "", nil }, time.Hour, "firing no_leader")
		w.after(func() { w.leader, w.problems = "n2", []service.Problem{down, low} }, time.Hour, "resolved no_leader")
		w.after(w.have(low), time.Hour, "resolved service_down")
	})
}

func TestFailedPostIsAProblemAndIsRetried(t *testing.T) {
	inWorld(t, func(w *world) {
		w.after(func() { w.broken, w.problems = true, []service.Problem{low, down} }, time.Hour)
		if got := strings.Join(*w.failure.Load(), "\n"); !strings.Contains(got, "webhook: connection refused") || strings.Contains(got, "t0ken") {
			w.t.Errorf("the problem is %q", got)
		}
		w.after(w.have(down), time.Hour)
		w.after(func() { w.broken = false }, time.Hour, "firing service_down, resolved disk_low")
		if got := *w.failure.Load(); len(got) > 0 {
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
	tr.see(time.Unix(0, 0), many, leaderView)
	tr.see(time.Unix(60, 0), many, leaderView)
	m := New(&service.Host{Peers: &peers.Client{Name: "n1"}}, nil).compose(tr.changes())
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
	s := New(&service.Host{Peers: &peers.Client{Name: "n1"}}, nil)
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
	s := New(&service.Host{Peers: &peers.Client{Name: "n1"}}, nil)
	s.client.Transport = server.Client().Transport
	for path, want := range map[string]string{"/ops": "supnode on n1 reports:\nwarning: a < b", "/ops?tpl=1&m={{.from}}": "n1"} {
		expect.NoError(t, s.post(t.Context(), server.URL+path, s.compose([]change{{Severity: health.Warning, Detail: "a < b"}})))
		if got := <-shown; got != want {
			t.Errorf("%s shows %q, want %q", path, got, want)
		}
	}
}
