package view

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
)

// viewAt returns a complete view whose sections all differ from those of any other index.
func viewAt(index uint64) *View {
	at, text := Stamp{Index: index}, fmt.Sprint("content", index)
	return &View{
		Cluster:   "c",
		Version:   newSection(at, int(index)),
		Ancestors: newSection(at, []string{text}),
		Servers:   newSection(at, []Server{{Name: "n2", Addr: text}}),
		Revoked:   newSection(at, []fsm.Revoked{{Node: sup.NodeName(text)}}),
		TokenMode: newSection(at, index),
		Services:  newSection(at, fsm.Services{Reserved: []int{int(index)}}),
		Tokens:    newSection(at, fsm.TokenList{Index: index, Tokens: []fsm.Token{{SHA256: "private hash"}}}),
		Records:   newSection(at, map[string]*fsm.Secret{text: {Current: fsm.SecretVersion{Value: []byte("private key")}}}),
	}
}

func TestEverySectionFollowsTheRules(t *testing.T) {
	if sections := reflect.TypeFor[View]().NumField() - 2; len(viewAt(1).Heads()) != sections {
		t.Fatalf("rules or viewAt lacks some of the %d sections", sections)
	}
	const all = "ancestors records revoked servers services token_mode tokens version"
	foreign := viewAt(9)
	foreign.Cluster = "other"
	for name, c := range map[string]struct {
		has, offered *View
		exchange
		taken string
	}{
		"newer":                   {viewAt(5), viewAt(6), exchange{toServer: true}, all},
		"older, from a leader":    {viewAt(5), viewAt(4), exchange{true, true}, ""},
		"missing":                 {viewAt(5), &View{Cluster: "c"}, exchange{true, true}, ""},
		"another cluster":         {viewAt(5), foreign, exchange{true, true}, ""},
		"unknown, from a leader":  {&View{}, viewAt(6), exchange{true, true}, all},
		"unknown, from a replica": {&View{}, viewAt(6), exchange{toServer: true}, "ancestors records revoked services tokens"},
		"to an agent":             {&View{}, viewAt(6), exchange{current: true}, "ancestors revoked servers services token_mode version"},
	} {
		sent, _ := c.offered.newerThan(c.has.Heads(), c.exchange)
		for _, offered := range []*View{c.offered, &sent} {
			v := *c.has
			v.merge(offered, c.exchange)
			var taken []string
			for _, r := range rules {
				if !reflect.DeepEqual(r.of(&v), r.of(c.has)) {
					taken = append(taken, r.name)
				}
			}
			slices.Sort(taken)
			if got := strings.Join(taken, " "); got != c.taken {
				t.Errorf("%s: took %q, want %q", name, got, c.taken)
			}
		}
	}
}

func TestUnchangedContentOnlyAdvancesItsStamp(t *testing.T) {
	v, later := viewAt(5), viewAt(5)
	later.Revoked.Head.Stamp.Index = 9
	sent, hasContent := later.newerThan(v.Heads(), exchange{})
	if hasContent || sent.Revoked.Content != nil || v.merge(&sent, exchange{}) {
		t.Errorf("unchanged content was sent: %+v", sent.Revoked)
	}
	v.merge(viewAt(7), exchange{})
	if !reflect.DeepEqual(v.Revoked, later.Revoked) {
		t.Errorf("the view returned to %+v", v.Revoked)
	}
}

func open(t *testing.T, dir, cluster string) *Holder {
	h, err := Open(dir, cluster, hclog.NewNullLogger())
	expect.NoError(t, err)
	return h
}

// flush makes the last save of a shutdown.
func flush(h *Holder) {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	h.saveChanges(ctx)
}

func TestTokensAfterARestart(t *testing.T) {
	const unknown, files = -1, 0
	saved := func(index uint64) func(string) error {
		return func(dir string) error { return open(t, dir, "c").save(viewAt(index)) }
	}
	damaged := func(name string) func(string) error {
		return func(dir string) error { return os.WriteFile(filepath.Join(dir, name), []byte("{"), 0o600) }
	}
	ofFormat6 := func(index uint64) func(string) error {
		return func(dir string) error {
			text, err := json.Marshal(tokenFile{Cluster: "c", List: &viewAt(index).Tokens.Content})
			return errors.Join(err, os.WriteFile(filepath.Join(dir, TokenFile), text, 0o600))
		}
	}
	firstStart := func(dir string) error {
		open(t, dir, "")
		return nil
	}
	deleted := func(dir string) error { return os.Remove(filepath.Join(dir, File)) }
	type steps = []func(string) error
	for name, c := range map[string]struct {
		steps   steps
		cluster string
		want    int // the index of the valid list
	}{
		"never joined":                {nil, "", unknown},
		"crash before the first save": {steps{firstStart}, "c", unknown},
		"restart":                     {steps{saved(9)}, "c", 9},
		"recovery":                    {steps{saved(9)}, "recovered", unknown},
		"damaged view":                {steps{saved(5), damaged(File)}, "c", unknown},
		"deleted view":                {steps{saved(9), deleted}, "c", unknown},
		"upgrade with file tokens":    {nil, "c", files},
		"upgrade with stored tokens":  {steps{ofFormat6(5)}, "c", 5},
		"upgrade with a damaged copy": {steps{damaged(TokenFile)}, "c", unknown},
		"change during a downgrade":   {steps{saved(5), ofFormat6(6)}, "c", 6},
		"older copy":                  {steps{saved(5), ofFormat6(4)}, "c", 5},
	} {
		dir := t.TempDir()
		for _, step := range c.steps {
			expect.NoError(t, step(dir))
		}
		got := unknown
		if v := open(t, dir, c.cluster).Load(); v.HasTokens() {
			got = int(v.Tokens.Content.Index)
		}
		if got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}

func TestDemotedServerErasesItsRecords(t *testing.T) {
	dir := t.TempDir()
	h := open(t, dir, "c")
	h.merge(viewAt(5), true)
	flush(h)
	if got := open(t, dir, "c").Load().View; !reflect.DeepEqual(got, h.Load().View) {
		t.Errorf("a server has saved %+v", got)
	}
	h.SetServer(false)
	flush(h)
	for _, name := range []string{File, TokenFile} {
		data, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil || bytes.Contains(data, []byte("private")) {
			t.Errorf("%s holds %q: %v", name, data, err)
		}
	}
	if v := open(t, dir, "c").Load(); v.Services.Known() || v.HasTokens() || !v.StoresTokens() || !v.Revoked.Known() {
		t.Errorf("an agent has saved %+v", v)
	}
}

// fakeReplica is a server whose barriers end with err.
type fakeReplica struct {
	*fsm.State
	err error
}

func (r *fakeReplica) View(read func(*fsm.State))    { read(r.State) }
func (r *fakeReplica) Members() []fsm.Server         { return []fsm.Server{{Node: "n2"}} }
func (r *fakeReplica) Barrier(context.Context) error { return r.err }

// newSource returns the Source of a replica that has applied only the first entry.
func newSource(h *Holder, barrier error) *Source {
	state := fsm.New()
	state.Apply(1, fsm.Entry{Commands: []fsm.Command{{Bootstrap: &fsm.Bootstrap{Cluster: "c", Version: format.Version}}}})
	return NewSource(h, &fakeReplica{state, barrier}, nil)
}

// slowReplica takes 50 ms for each computation of the view, during which its log grows.
type slowReplica struct {
	Replica
	computing func()
}

func (r slowReplica) Members() []fsm.Server {
	r.computing()
	time.Sleep(50 * time.Millisecond)
	return r.Replica.Members()
}

func TestF3BusyServerComputesTheViewLessOften(t *testing.T) {
	for busy, want := range map[bool]time.Duration{false: 50 * time.Millisecond, true: 500 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			s := newSource(open(t, t.TempDir(), "c"), nil)
			s.busy = func() bool { return busy }
			var began []time.Time
			s.replica = slowReplica{s.replica, func() {
				if began = append(began, time.Now()); len(began) == 1 {
					s.Applied()
				} else {
					cancel()
				}
			}}
			s.Run(ctx)
			if got := began[1].Sub(began[0]) - computePause; got != want {
				t.Errorf("busy is %t: a computation and its rest took %s, want %s", busy, got, want)
			}
		})
	}
}

func TestWipedServerDoesNotLearnTheTokenModeFromItsReplay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := New(View{})
		s := newSource(h, nil)
		s.Applied()
		go s.Run(t.Context())
		synctest.Wait()
		if v := h.Load(); v.HasTokens() || v.Version.Known() || !v.Joined {
			t.Errorf("after the first entry, the view is %+v", v)
		}
		go s.Lead(t.Context())
		synctest.Wait()
		if !h.Load().HasTokens() {
			t.Error("a leader does not trust its replica")
		}
	})
}

func TestOnlyAConfirmedLeaderRewindsAView(t *testing.T) {
	for _, barrier := range []error{nil, errors.New("deposed")} {
		synctest.Test(t, func(t *testing.T) {
			h := New(*viewAt(9))
			s := newSource(h, barrier)
			go s.Lead(t.Context())
			synctest.Wait()
			r := s.Serve(t.Context(), "n2", Request{Heads: viewAt(9).Heads()})
			if own := !h.Load().StoresTokens(); own != (barrier == nil) || r.Rewound != own {
				t.Errorf("with the barrier %v, it rewinds itself: %t, and others: %t", barrier, own, r.Rewound)
			}
		})
	}
}

func TestOnlyServersGetHashesAndRecords(t *testing.T) {
	s := newSource(New(*viewAt(5)), nil)
	for from, want := range map[sup.NodeName]bool{"n2": true, "a1": false} {
		if v := s.Serve(t.Context(), from, Request{Server: true}).View; v.Tokens.Known() != want || v.Records.Known() != want {
			t.Errorf("%s got %v", from, v.Heads())
		}
	}
}

func openPort(t *testing.T, name sup.NodeName) *rpc.Port {
	port, err := rpc.Open(rpc.Config{Node: name, Listen: "127.0.0.1:0"})
	expect.NoError(t, err)
	t.Cleanup(func() { port.Close() })
	return port
}

func TestStaggeredAgentPausesBetweenCalls(t *testing.T) {
	const stagger = 5 * time.Millisecond
	ctx, cancel := context.WithTimeout(t.Context(), await.Timeout)
	defer cancel()
	server, calls := openPort(t, "n1"), make(chan time.Time, 4)
	server.Handle(Method, func(context.Context, sup.NodeName, []byte) (any, error) {
		select {
		case calls <- time.Now():
		default:
			cancel()
		}
		return Reply{}, nil // at once, as during a rollout
	})
	book := peers.NewBook([]peers.Server{{Name: "n1", Addr: server.Advertise()}}, nil)
	f := &Follower{Holder: New(View{}), Peers: peers.NewClient("a1", openPort(t, "a1"), book, fsm.Lease{})}
	f.Peers.Stagger.Store(int64(stagger))
	f.follow(ctx, "n1")

	if len(calls) < cap(calls) {
		t.Fatalf("the agent asked only %d times", len(calls))
	}
	for last := <-calls; len(calls) > 0; {
		next := <-calls
		if pause := next.Sub(last); pause < 4*stagger {
			t.Errorf("the agent asked again after %s", pause)
		}
		last = next
	}
}

func TestWarningOfFailedSaveEndsAfterTheChangeIsUndone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		h := open(t, dir, "c")
		v := viewAt(5)
		h.merge(v, true)
		flush(h)
		var tasks health.Tasks
		go h.Persist(health.WithTasks(t.Context(), &tasks))
		wantProblems := func(want int) {
			t.Helper()
			time.Sleep(time.Minute)
			if got := tasks.Problems(time.Now()); len(got) != want {
				t.Errorf("got %v, want %d problems", got, want)
			}
		}
		expect.NoError(t, os.RemoveAll(dir))
		h.merge(&View{Cluster: "c", Servers: viewAt(6).Servers}, true)
		wantProblems(1)
		h.merge(&View{Cluster: "c", Servers: newSection(Stamp{Index: 7}, v.Servers.Content)}, true)
		expect.NoError(t, os.Mkdir(dir, 0o700))
		wantProblems(0)
	})
}

func TestViewServicesHidesNoChangeFromTheView(t *testing.T) {
	s := newSource(New(View{}), nil)
	state := s.replica.(*fakeReplica).State
	apply := func(cmd fsm.Command) { state.Apply(state.Index()+1, fsm.Entry{Commands: []fsm.Command{cmd}}) }
	apply(fsm.Command{Register: &fsm.Register{
		Node: "n1", ID: "1", Addr: "n1:1", Level: format.Version, Behaviors: []string{sup.ExecBehavior},
	}})
	for i, name := range []sup.Name{"shop", "blog"} {
		var spec sup.Spec
		manifest := fmt.Sprintf(`{"name": %q, "children": [{"id": "web", "command": "/web", "route": "%[1]s.test"}]}`, name)
		if err := json.Unmarshal([]byte(manifest), &spec); err != nil {
			t.Fatal(err)
		}
		spec, _ = spec.Prepared() // the count of the routes would reveal an error
		apply(fsm.Command{Request: &fsm.Request{Key: string(name)}, StartSupervisor: &fsm.StartSupervisor{Spec: spec}})
		var read int
		s.ViewServices(func(_ *fsm.State, services fsm.Services) { read = len(services.Routes) })
		if viewed := len(s.compute().Services.Content.Routes); read != i+1 || viewed != i+1 {
			t.Errorf("after the start of %s, ViewServices has %d routes and the view %d, want %d", name, read, viewed, i+1)
		}
	}
}
