package admin

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
)

// lines follows events over a connection of its own, and gives every line of the stream.
func lines(t *testing.T, s *Server, headers ...string) (*http.Response, *bufio.Scanner) {
	t.Helper()
	r, err := http.NewRequest(http.MethodGet, "http://"+s.Addr().String()+"/v1/events", nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Accept", "text/event-stream")
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		r.Header.Set(name, value)
	}
	transport := &http.Transport{}
	t.Cleanup(transport.CloseIdleConnections)
	res, err := (&http.Client{Transport: transport, Timeout: 20 * time.Second}).Do(r)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { res.Body.Close() })
	return res, bufio.NewScanner(res.Body)
}

// ids reads a stream up to the event with the id last and checks that nothing is missing, duplicated
// or out of order.
func ids(t *testing.T, in *bufio.Scanner, first, last uint64) {
	t.Helper()
	for next := first; in.Scan(); {
		var id uint64
		if n, _ := fmt.Sscanf(in.Text(), "id: %d", &id); n == 0 {
			continue
		}
		if id != next || !in.Scan() {
			t.Fatalf("event %d, expected %d", id, next)
		}
		var e sup.Event
		if err := json.Unmarshal([]byte(strings.TrimPrefix(in.Text(), "data: ")), &e); err != nil || e.ID != id || e.Type == "" {
			t.Fatalf("%q: %v", in.Text(), err)
		}
		if !in.Scan() || in.Text() != "" {
			t.Fatalf("event %d is not followed by an empty line: %q", id, in.Text())
		}
		if next++; next > last {
			return
		}
	}
	t.Fatalf("the stream ended before event %d: %v", last, in.Err())
}

func (f *testAPI) newest() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	_, _, newest := f.state.Events(0, 1)
	return newest
}

// emitEvent generates one event.
func (f *testAPI) emitEvent() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.apply(fsm.Command{Establish: &fsm.Establish{Term: f.clockTerm(), Leader: "n1"}})
}

func (f *testAPI) clockTerm() uint64 { return uint64(f.clock/1e9) + 2 }

func TestEventsAreStreamedInOrderWithoutGaps(t *testing.T) {
	t.Parallel()
	f := newTestAPI(t)
	s := serve(t, f.handler)
	start := f.newest()
	done := make(chan struct{})
	go func() {
		defer close(done)
		for range 30 {
			f.emitEvent()
		}
	}()
	res, in := lines(t, s)
	if got := res.Header.Get("Content-Type"); res.StatusCode != http.StatusOK || got != "text/event-stream" {
		t.Fatalf("%d %s", res.StatusCode, got)
	}
	ids(t, in, 1, start+30)
	<-done
	// A reconnecting client resumes from its last event, regardless of its URL.
	_, again := lines(t, s, fmt.Sprintf("Last-Event-ID: %d", start+25))
	ids(t, again, start+26, start+30)
	f.emitEvent()
	ids(t, again, start+31, start+31)
	ids(t, in, start+31, start+31)
}

func TestIdleStreamSendsHeartbeats(t *testing.T) {
	t.Parallel()
	f := newTestAPI(t)
	f.api.followers.heartbeat = 20 * time.Millisecond
	s := serve(t, f.handler)
	_, in := lines(t, s, fmt.Sprintf("Last-Event-ID: %d", f.newest()))
	for beats := 0; beats < 3; {
		if !in.Scan() {
			t.Fatal(in.Err())
		}
		switch in.Text() {
		case ": heartbeat":
			beats++
		case "":
		default:
			t.Fatalf("%q", in.Text())
		}
	}
	f.emitEvent()
	ids(t, in, f.newest(), f.newest())
}

func TestQuietStreamLearnsWhereToResume(t *testing.T) {
	t.Parallel()
	f := newTestAPI(t)
	f.emitEvent()
	r, err := http.NewRequestWithContext(await.Context(t), http.MethodGet, "http://"+serve(t, f.handler).Addr().String()+"/v1/events?path=quiet", nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Accept", "text/event-stream")
	res, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	got, err := bufio.NewReader(res.Body).ReadString('\n')
	if want := fmt.Sprintf("id: %d\n", f.newest()); got != want {
		t.Errorf("the stream begins with %q, %v, want %q", got, err, want)
	}
}

func TestStreamOfCompactedEventsIsRejected(t *testing.T) {
	t.Parallel()
	f := newTestAPI(t)
	for range 200 {
		f.emitEvent() // the history has 4 KiB
	}
	for _, headers := range [][]string{{"Accept: text/event-stream", "Last-Event-ID: 3"}, {"Accept: text/html, text/event-stream;q=0.9"}, {"Accept: */*"}} {
		w := f.ask(http.MethodGet, "/v1/events?since=2", "", headers...)
		if w.Code != http.StatusGone || !strings.Contains(w.Body.String(), `"events_compacted"`) {
			t.Errorf("%q: %d %s", headers, w.Code, w.Body)
		}
	}
}

func TestStreamsEndWithServer(t *testing.T) {
	t.Parallel()
	f := newTestAPI(t)
	s, err := Listen("127.0.0.1:0", "", "", f.api.log)
	if err != nil {
		t.Fatal(err)
	}
	s.Handle(f.handler)
	served := make(chan error, 1)
	go func() { served <- s.Serve() }()
	_, in := lines(t, s)
	ids(t, in, 1, f.newest())
	polled := make(chan string, 1)
	go func() {
		w := f.pollOver(s, f.newest())
		polled <- w
	}()
	await.True(t, "both are followed", func() bool { return len(f.api.followers.places) == 2 })
	began := time.Now()
	if err := s.Close(time.Minute); err != nil {
		t.Error(err)
	}
	if took := time.Since(began); took > 10*time.Second {
		t.Errorf("server shutdown took %s", took)
	}
	if err := <-served; err != nil {
		t.Error(err)
	}
	for in.Scan() {
	}
	if got := <-polled; !strings.Contains(got, `"no_leader"`) {
		t.Errorf("a long poll was answered %s", got)
	}
	if n := len(f.api.followers.places); n != 0 {
		t.Errorf("%d still follow", n)
	}
}

// pollOver is a long poll over a connection.
func (f *testAPI) pollOver(s *Server, since uint64) string {
	transport := &http.Transport{}
	defer transport.CloseIdleConnections()
	res, err := (&http.Client{Transport: transport}).Get(fmt.Sprintf("http://%s/v1/events?follow=true&since=%d", s.Addr(), since))
	if err != nil {
		return err.Error()
	}
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	if err != nil {
		return err.Error()
	}
	return string(b)
}

func TestLongPollAnswersWithNextEvent(t *testing.T) {
	t.Parallel()
	f := newTestAPI(t)
	since := f.newest()
	answers := make(chan *httptest.ResponseRecorder, 1)
	go func() { answers <- f.ask(http.MethodGet, fmt.Sprintf("/v1/events?follow=true&since=%d", since), "") }()
	await.True(t, "the poll waits", func() bool { return len(f.api.followers.places) == 1 })
	f.emitEvent()
	w := <-answers
	var page eventList
	if err := json.Unmarshal(w.Body.Bytes(), &page); err != nil {
		t.Fatal(err)
	}
	if len(page.Events) != 1 || page.Events[0].ID != since+1 || page.Next != since+1 || page.LastID != since+1 {
		t.Errorf("%s", w.Body)
	}
	// Existing events are returned without waiting.
	if w := f.ask(http.MethodGet, "/v1/events?follow=true&since=0&limit=1", ""); w.Code != http.StatusOK {
		t.Errorf("%d %s", w.Code, w.Body)
	}
}

// flood is a node with more events than anyone can read.
type flood struct{ *memory }

func (flood) Read(ctx context.Context, q backend.Query) (backend.Answer, error) {
	var a backend.Answer
	for i := range uint64(q.Limit) {
		a.Events = append(a.Events, sup.Event{ID: q.Since + 1 + i, Type: sup.EventSupervisorStopped, Reason: strings.Repeat("x", 10_000)})
	}
	return a, ctx.Err()
}

func TestStalledClientIsDropped(t *testing.T) {
	t.Parallel()
	a, g, err := newAPI(flood{newMemory(t)}, Options{})
	if err != nil {
		t.Fatal(err)
	}
	a.followers.writeTimeout = time.Second // the first write must not miss it on a busy machine
	s := serve(t, g)
	conn, err := net.Dial("tcp", s.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprint(conn, "GET /v1/events HTTP/1.1\r\nHost: localhost\r\nAccept: text/event-stream\r\n\r\n")
	if _, err := conn.Read(make([]byte, 16)); err != nil {
		t.Fatal(err)
	}
	await.True(t, "it is not served any more", func() bool { return len(a.followers.places) == 0 })
	conn.SetReadDeadline(time.Now().Add(await.Timeout))
	if _, err := io.Copy(io.Discard, conn); err != nil && !strings.Contains(err.Error(), "reset") {
		t.Errorf("%v", err)
	}
}

func TestFollowersAreBounded(t *testing.T) {
	t.Parallel()
	f := newTestAPI(t)
	for range maxFollowers {
		if p := f.api.followers.enter(); p != nil {
			t.Fatal(p)
		}
	}
	since := fmt.Sprint("?follow=true&since=", f.newest())
	for _, headers := range [][]string{{"Accept: text/event-stream"}, nil} {
		if w := f.ask(http.MethodGet, "/v1/events"+since, "", headers...); w.Code != http.StatusTooManyRequests || w.Header().Get("Retry-After") == "" {
			t.Errorf("%q: %d %s", headers, w.Code, w.Body)
		}
	}
	f.must(http.StatusOK, http.MethodGet, "/v1/events", "")
	if f.api.followers.warnedAt.Load() == 0 {
		t.Error("the refusals were not logged")
	}
}

// An id from another cluster, or from before a restore, gets an error instead of waiting forever.
// Clients that resume by Last-Event-ID, such as browsers, would give up on an error, so their stream
// reports the gap and continues with the available events.
func TestForeignEventIDIsReported(t *testing.T) {
	t.Parallel()
	f := newTestAPI(t)
	newest := f.newest()
	foreign := fmt.Sprint(newest + 900)
	for _, c := range []struct{ path, accept string }{
		{"/v1/events?since=" + foreign, "*/*"}, {"/v1/events?follow=true&since=" + foreign, "*/*"},
		{"/v1/events?consistency=stale&since=" + foreign, "*/*"}, {"/v1/events?since=" + foreign, "text/event-stream"},
	} {
		w := f.ask(http.MethodGet, c.path, "", "Accept: "+c.accept)
		if w.Code != http.StatusGone || !strings.Contains(w.Body.String(), "from another cluster") || !strings.Contains(strings.ReplaceAll(w.Body.String(), " ", ""), `"bound":1`) {
			t.Errorf("%s: %d %s", c.path, w.Code, w.Body)
		}
	}
	f.must(http.StatusOK, http.MethodGet, fmt.Sprintf("/v1/events?since=%d", newest), "")
	f.must(http.StatusOK, http.MethodGet, "/v1/events?since=9223372036854775807", "") // asks for last_id

	s := serve(t, f.handler)
	_, in := lines(t, s, "Last-Event-ID: "+foreign)
	if !in.Scan() || in.Text() != "event: gap" || !in.Scan() || !strings.Contains(in.Text(), "from another cluster") {
		t.Errorf("it begins with %q", in.Text())
	}
	ids(t, in, 1, newest)
}

// lateLeader is a node that answers only stale reads until a leader is elected.
type lateLeader struct {
	*memory
	elected atomic.Bool
}

func (l *lateLeader) Read(ctx context.Context, q backend.Query) (backend.Answer, error) {
	if !q.Stale && !l.elected.Load() {
		return backend.Answer{}, &sup.Problem{Code: sup.CodeNoLeader}
	}
	return l.memory.Read(ctx, q)
}

// After a restore, clients reconnect before the cluster has a leader that could judge their IDs.
func TestStreamOfForeignEventIDEndsOnceALeaderAnswers(t *testing.T) {
	t.Parallel()
	late := &lateLeader{memory: newMemory(t)}
	a, g, err := newAPI(late, Options{})
	if err != nil {
		t.Fatal(err)
	}
	a.followers.heartbeat = 20 * time.Millisecond
	s := serve(t, g)
	const foreign = "Last-Event-ID: 900"
	_, in := lines(t, s, foreign)
	for beats := 0; beats < 3; {
		if !in.Scan() {
			t.Fatalf("without a leader, the stream ended with the error %v, want heartbeats", in.Err())
		}
		if in.Text() == ": heartbeat" {
			beats++
		}
	}

	late.elected.Store(true)
	for in.Scan() {
	}
	if in.Err() != nil {
		t.Fatalf("with a leader, the stream went on until %q, want it to end", in.Err())
	}
	if _, in = lines(t, s, foreign); !in.Scan() || in.Text() != "event: gap" {
		t.Errorf("the next stream begins with %q, want a gap event", in.Text())
	}
}

// An EventSource reconnects after a broken connection, but never after an error response.
func TestBrowserStreamSurvivesRestart(t *testing.T) {
	t.Parallel()
	s := serve(t, Starting())
	for _, headers := range [][]string{{"Last-Event-ID: 3"}, {"User-Agent: Mozilla/5.0 (X11; Linux x86_64)"}} {
		res, in := lines(t, s, headers...)
		if got := res.Header.Get("Content-Type"); res.StatusCode != http.StatusOK || got != "text/event-stream" || !in.Scan() || in.Text() != "retry: 1000" {
			t.Errorf("%s: %d %s %q", headers, res.StatusCode, got, in.Text())
		}
		for in.Scan() { // it ends by itself
		}
		if in.Err() != nil {
			t.Error(in.Err())
		}
	}
	if res, _ := lines(t, s); res.StatusCode != http.StatusServiceUnavailable {
		t.Errorf("a client that can try another node: %d", res.StatusCode)
	}
	f := newTestAPI(t)
	for range 200 {
		f.emitEvent() // the history has 4 KiB
	}
	s.Handle(f.handler)
	_, in := lines(t, s, "User-Agent: Mozilla/5.0", "Last-Event-ID: 3")
	if !in.Scan() || in.Text() != "event: gap" {
		t.Errorf("after a gap: %q", in.Text())
	}
	_, oldest, newest := f.state.Events(0, 1)
	ids(t, in, oldest, newest)
}
