package notify

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format"
	clusterview "github.com/supnode/supnode/node/internal/consensus/view"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/request"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

// world is a cluster on virtual time, and the receiver of its calls. Its first leader is n1.
type world struct {
	t     *testing.T
	began time.Time

	mu       sync.Mutex // guards the rest
	state    *fsm.State
	servers  map[sup.NodeName]*fakeServer
	leader   sup.NodeName
	problems []service.Problem
	broken   bool
	delay    time.Duration // of a check

	posts    []string // the status and kind of each change
	beats    int
	messages []receivedMessage
	beatsAt  []time.Duration
	writes   int // to the Raft log
}

type receivedMessage struct {
	message
	at time.Duration
}

func inWorld(t *testing.T, test func(*world), followers ...sup.NodeName) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, began: time.Now(), leader: "n1", state: fsm.New(), servers: map[sup.NodeName]*fakeServer{}}
		value := []byte(`{"webhook": "http://chat.test/hooks/t0ken", "heartbeat": "http://monitor.test/t0ken"}`)
		w.apply(fsm.Command{Bootstrap: &fsm.Bootstrap{Cluster: "c", Version: format.Version}})
		w.apply(fsm.Command{Request: &fsm.Request{Key: "k"}, PutSecret: &fsm.PutSecret{Name: secretName, Value: value}})
		for _, name := range append(followers, "n1") {
			w.start(name)
		}
		time.Sleep(time.Second) // so that changes fall between the checks
		test(w)
	})
}

func (w *world) apply(cmd fsm.Command) {
	w.state.Apply(w.state.Index()+1, fsm.Entry{Wall: time.Now().UnixNano(), Commands: []fsm.Command{cmd}})
}

func newService(name sup.NodeName, node service.Node, known clusterview.View) *Service {
	host := &service.Host{Node: node, Peers: &peers.Client{Name: name}, View: clusterview.New(known), Log: hclog.NewNullLogger()}
	return New(host, func(x *fsm.Secret) ([]byte, error) { return x.Current.Value, nil })
}

// start starts a server, which remembers nothing.
func (w *world) start(name sup.NodeName) {
	known := clusterview.View{Cluster: "c"}
	known.Servers.Content = []clusterview.Server{{Name: name, Addr: string(name) + ".test:7101"}}
	known.Records.Content = map[string]*fsm.Secret{secretName: w.state.Secret(secretName)}
	ctx, stop := context.WithCancel(w.t.Context())
	s := &fakeServer{w: w, name: name, stop: stop}
	s.service = newService(name, fakeNode{server: s}, known)
	s.service.client.Transport, s.service.leader = w, w.leaderName
	w.servers[name] = s
	go s.service.run(ctx)
}

func (w *world) leaderName() sup.NodeName {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.leader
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
		w.beatsAt = append(w.beatsAt, time.Since(w.began))
	case json.NewDecoder(r.Body).Decode(&m) == nil:
		var changes []string
		for _, c := range m.Problems {
			changes = append(changes, c.Status+" "+c.Kind)
		}
		w.posts = append(w.posts, strings.Join(changes, ", "))
		w.messages = append(w.messages, receivedMessage{m, time.Since(w.began)})
	}
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
}

type fakeNode struct {
	service.Node
	server *fakeServer
}

func (n fakeNode) Server() service.Server { return n.server }

func (n fakeNode) Problems(context.Context) ([]service.Problem, error) {
	w := n.server.w
	w.mu.Lock()
	problems, delay := slices.Clone(w.problems), w.delay
	w.mu.Unlock()
	time.Sleep(delay)
	return problems, nil
}

type fakeServer struct {
	service.Server
	w       *world
	name    sup.NodeName
	service *Service
	stop    func()
}

func (s *fakeServer) IsLeader() bool { return s.w.leaderName() == s.name }

func (s *fakeServer) View(read func(*fsm.State)) {
	s.w.mu.Lock()
	defer s.w.mu.Unlock()
	read(s.w.state)
}

func (s *fakeServer) Execute(_ context.Context, e request.Envelope) (fsm.Outcome, error) {
	s.w.mu.Lock()
	defer s.w.mu.Unlock()
	s.w.writes++
	s.w.apply(e.Command)
	return fsm.Outcome{}, nil
}
