package client_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/client"
	"github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/machine"
	"go.uber.org/goleak"
)

// These tests cover connection failures. test/conformance compares the client with real nodes.

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func connect(t *testing.T, cfg client.Config, nodes ...http.HandlerFunc) *client.Client {
	for _, h := range nodes {
		s := httptest.NewServer(h)
		t.Cleanup(s.Close)
		cfg.Addrs = append(cfg.Addrs, s.URL)
	}
	c, err := client.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func TestDoesNotDependOnRaft(t *testing.T) {
	deps, err := exec.Command("go", "list", "-deps", ".").Output()
	if heavy := regexp.MustCompile(`.*(hashicorp|bbolt|supnode/(node|fsm|admin)).*`).FindAll(deps, -1); err != nil || heavy != nil {
		t.Errorf("depends on %s (error: %v)", heavy, err)
	}
}

// A Handle method that needs an optional Cluster method fails before it sends anything.
func TestSupportsEveryHandleMethod(t *testing.T) {
	requests := make(chan struct{}, 100)
	c := connect(t, client.Config{}, func(w http.ResponseWriter, _ *http.Request) {
		requests <- struct{}{}
		io.WriteString(w, `{"status": "stopped"}`) // which ends Wait
	})
	h, err := supervisor.Find(t.Context(), c, "app")
	if err != nil {
		t.Fatal(err)
	}
	for m, method := range reflect.ValueOf(h).Methods() {
		if m.Name == "Name" {
			continue
		}
		args := []reflect.Value{reflect.ValueOf(t.Context())}
		for _, typ := range slices.Collect(method.Type().Ins())[1:] {
			arg := reflect.New(typ).Elem()
			if typ.Kind() == reflect.String {
				arg.SetString("x")
			} else if spec, ok := arg.Addr().Interface().(*supervisor.ChildSpec); ok {
				spec.ID, spec.Behavior = "x", "x"
			}
			args = append(args, arg)
		}
		before := len(requests)
		if results := method.Call(args); len(requests) == before {
			t.Errorf("%s sent no request: %v", m.Name, results[len(results)-1])
		}
	}
}

func TestOnlyAChosenInitTimeoutOfARoutedChildIsSent(t *testing.T) {
	bodies := make(chan string, 1)
	c := connect(t, client.Config{}, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		bodies <- string(body)
		io.WriteString(w, "{}")
	})
	for _, chosen := range []*supervisor.Duration{nil, new(supervisor.DefaultInitTimeout), new(supervisor.Of(time.Hour))} {
		web := supervisor.ChildSpec{ID: "web", Behavior: supervisor.ExecBehavior, Route: &supervisor.Route{Hosts: []string{"shop.test"}}, InitTimeout: chosen}
		spec := supervisor.Spec{Name: "shop", Children: []supervisor.ChildSpec{web}}
		if _, err := c.ApplyManifest(t.Context(), spec.WithDefaults()); err != nil {
			t.Fatal(err)
		}
		if body := <-bodies; strings.Contains(body, "init_timeout") != (chosen != nil) {
			t.Errorf("for the init_timeout %v, the client sent %s", chosen, body)
		}
	}
}

func TestRetriesUseOneIdempotencyKey(t *testing.T) {
	keys := make(chan string, 100)
	flaky := func(w http.ResponseWriter, r *http.Request) {
		if keys <- r.Header.Get("Idempotency-Key"); len(keys) < 5 {
			panic(http.ErrAbortHandler)
		}
	}
	if err := connect(t, client.Config{}, flaky, flaky).DeleteName(t.Context(), "x"); err != nil {
		t.Fatal(err)
	}
	for first := <-keys; len(keys) > 0; {
		if key := <-keys; key == "" || key != first {
			t.Errorf("retried with key %q after %q", key, first)
		}
	}
}

func TestErrorsTellWhetherAMessageMayHaveArrived(t *testing.T) {
	ping := actor.DefineCall[int, int]("ping")
	down := client.Config{Addrs: []string{"unix:" + t.TempDir() + "/s"}, RetryFor: -1}
	closed := connect(t, down)
	closed.Close()
	for want, c := range map[error]*client.Client{
		actor.ErrNoNode:         connect(t, down),
		actor.ErrOutcomeUnknown: connect(t, down, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }),
		client.ErrClosed:        closed,
	} {
		if _, err := ping.Call(t.Context(), c.Ref("app", "a"), 1); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}

func TestMessageWithoutKeyIsResentOnlyIfItWasNotDelivered(t *testing.T) {
	deposit := actor.DefineCast[int]("deposit")
	for name, first := range map[string]struct {
		handler http.HandlerFunc
		want    error
	}{
		"no leader": {func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, `{"code": "no_leader"}`, http.StatusServiceUnavailable)
		}, nil},
		"broken":       {func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, actor.ErrOutcomeUnknown},
		"failed proxy": {func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "bad gateway", http.StatusBadGateway) }, actor.ErrOutcomeUnknown},
	} {
		keys := make(chan string, 100)
		c := connect(t, client.Config{}, first.handler, func(_ http.ResponseWriter, r *http.Request) { keys <- r.Header.Get("Idempotency-Key") })
		if err := deposit.Cast(t.Context(), c.Ref("app", "a"), 1); !errors.Is(err, first.want) || (len(keys) == 1) != (err == nil) {
			t.Errorf("%s: got %v after %d deliveries, want %v", name, err, len(keys), first.want)
		}
		if err := deposit.Cast(t.Context(), c.Ref("app", "a"), 1); err != nil {
			t.Fatalf("%s: the next message did not avoid the node: %v", name, err)
		}
		if key := <-keys; key != "" {
			t.Errorf("%s: the client made up the key %q", name, key)
		}
	}
}

func TestSubscriptionResumesAfterBrokenStreams(t *testing.T) {
	oneEvent := func(w http.ResponseWriter, r *http.Request) {
		since, err := strconv.Atoi(r.URL.Query().Get("since"))
		if err != nil {
			io.WriteString(w, `{"last_id": 10}`)
		} else if since < 15 {
			fmt.Fprintf(w, "id: %d\ndata: {\"id\": %[1]d}\n\nid: %d\ndata: {", since+1, since+2)
		}
	}
	ids := make(chan uint64, 100)
	defer connect(t, client.Config{}, oneEvent, oneEvent).OnLifecycleEvent(func(e supervisor.Event) { ids <- e.ID })()
	for want := uint64(11); want <= 15; want++ {
		if got := <-ids; got != want {
			t.Fatalf("got event %d, want %d", got, want)
		}
	}
}

// ErrBusy would invite the caller to send the message again under a new key.
func TestBusyNodeDoesNotHideAnEarlierAttempt(t *testing.T) {
	c := connect(t, client.Config{RetryFor: -1},
		func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
		func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, `{"code": "busy"}`, http.StatusTooManyRequests)
		})
	deposit := actor.DefineCall[int, int]("deposit")
	_, err := deposit.Call(client.WithIdempotencyKey(t.Context(), "k"), c.Ref("app", "a"), 1)
	if none, ok := errors.AsType[*actor.NoAnswerError](err); !ok || !none.Begun || errors.Is(err, actor.ErrBusy) {
		t.Errorf("after a broken attempt: got %v, want an unknown outcome", err)
	}
	if _, err := deposit.Call(t.Context(), c.Ref("app", "a"), 1); !errors.Is(err, actor.ErrBusy) {
		t.Errorf("first attempt: got %v, want ErrBusy", err)
	}
}

func TestTLS(t *testing.T) {
	s := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer s.Close()
	cfg := client.Config{Addrs: []string{s.Listener.Addr().String()}, RetryFor: -1}
	cfg.TLS = s.Client().Transport.(*http.Transport).TLSClientConfig
	if err := connect(t, cfg).DeleteName(t.Context(), "x"); err != nil {
		t.Errorf("host:port with a TLS config: %v", err)
	}
	cfg.Addrs, cfg.TLS = []string{s.URL}, &tls.Config{}
	if err := connect(t, cfg).DeleteName(t.Context(), "x"); err == nil || errors.As(err, new(*supervisor.OutcomeUnknownError)) {
		t.Errorf("untrusted certificate: got %v, want a definite failure", err)
	}
}

func TestTokenWithNewlineIsRejected(t *testing.T) {
	if _, err := client.New(client.Config{Addrs: []string{"unix:" + t.TempDir()}, Token: "secret\n"}); err == nil {
		t.Error("New accepted a token that no request can carry")
	}
}

func TestUntrustedCertificateIsNotRetried(t *testing.T) {
	s := httptest.NewTLSServer(nil)
	defer s.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	cfg := client.Config{Addrs: []string{s.URL}, RetryFor: time.Hour}
	c := connect(t, cfg)
	for method, err := range map[string]error{
		"Follow": c.Follow(ctx, 0, nil), "WaitReady": c.WaitReady(ctx, 1), "DeleteName": c.DeleteName(ctx, "x"),
	} {
		if err == nil || ctx.Err() != nil || !strings.Contains(err.Error(), "certificate") {
			t.Errorf("%s: got %v, want an immediate certificate error", method, err)
		}
	}

	// One bad certificate does not end the retries on other addresses.
	var attempts atomic.Int32
	c = connect(t, cfg, func(w http.ResponseWriter, _ *http.Request) {
		if attempts.Add(1) > 1 {
			io.WriteString(w, "id: 1\ndata: {}\n\n")
		}
	})
	if err := c.Follow(ctx, 0, func(supervisor.Event) error { return io.EOF }); err != io.EOF {
		t.Errorf("with a second address: got %v, want an event", err)
	}
}

func TestCallThatNeverConnectedIsSafeToResend(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	silent, err := net.Listen("tcp", "127.0.0.1:0") // the TLS handshake never ends
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	closed := httptest.NewServer(nil)
	closed.Close()
	broken := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer broken.Close()
	stalled := "https://" + silent.Addr().String()
	for addrs, begun := range map[string]bool{closed.URL: false, stalled: false, broken.URL + "," + stalled: true} {
		c := connect(t, client.Config{Addrs: []string{addrs}})
		ctx, cancel := context.WithTimeout(client.WithIdempotencyKey(t.Context(), "k"), 500*time.Millisecond)
		_, err := actor.DefineCall[int, int]("add").Call(ctx, c.Ref("app", "a"), 1)
		cancel()
		if e, ok := errors.AsType[*actor.NoAnswerError](err); !ok || e.Begun != begun || !begun && !strings.Contains(err.Error(), "can't be reached") {
			t.Errorf("%s: got %v, want Begun = %v", addrs, err, begun)
		}
	}
}
