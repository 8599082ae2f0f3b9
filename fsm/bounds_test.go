package fsm

import (
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/supnode/supnode/fsm/internal/ordered"
	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

// The history keeps the newest events that fit its size limit. IDs and pages are contiguous.
func TestHistoryIsBoundedAndGapless(t *testing.T) {
	w := newWorld(t)
	w.s.settings.EventHistory = 2 << 10
	for i := range 500 {
		w.apply(Command{Establish: &Establish{Term: uint64(i + 2), Leader: "n1"}})
		if w.s.history.size > 2<<10 {
			t.Fatalf("%d bytes are kept", w.s.history.size)
		}
	}
	all, oldest, newest := w.s.Events(0, 1000)
	if newest != 501 {
		t.Fatalf("the newest event is %d, want 501", newest)
	}
	if oldest <= 1 {
		t.Fatalf("the oldest event is %d, want the first event to have been dropped", oldest)
	}
	if len(all) != int(newest-oldest+1) {
		t.Fatalf("Events returned %d events from %d to %d, want no gaps", len(all), oldest, newest)
	}
	if len(all) < 10 {
		t.Fatalf("Events returned %d events, want at least 10", len(all))
	}
	since, n := oldest-1, 0
	for page, _, _ := w.s.Events(since, 7); len(page) > 0; page, _, _ = w.s.Events(since, 7) {
		for _, e := range page {
			if e.ID != since+1 {
				t.Fatalf("event %d after %d", e.ID, since)
			}
			if e.Time.IsZero() || e.Index == 0 {
				t.Fatalf("event without time or index: %+v", e)
			}
			since = e.ID
			n++
		}
	}
	if n != len(all) {
		t.Fatalf("pages have %d events of %d", n, len(all))
	}
	if events, _, _ := w.s.Events(newest, 10); len(events) != 0 {
		t.Fatalf("there are events after the newest: %v", events)
	}
	if _, oldest, newest := New().Events(0, 10); oldest != 1 || newest != 0 {
		t.Fatalf("an empty history is from %d to %d", oldest, newest)
	}
	w.reboot()
}

// A node whose data_dir was emptied gets an error with the remedy: its name belongs to the old node
// until that node is forgotten.
func TestNodeNameIsBoundToDataDirectory(t *testing.T) {
	w := newWorld(t)
	for name, want := range map[sup.NodeName]string{"server": "restore the directory", "agent": "supnode nodes rm agent"} {
		w.apply(Command{Register: &Register{Node: name, ID: "old", Addr: "127.0.0.1:7101", Level: format.Version, Voter: name == "server"}})
		res := w.apply(Command{Register: &Register{Node: name, ID: "new", Addr: "127.0.0.1:7101", Level: format.Version, Voter: name == "server"}}).Results[0]
		if res.Problem == nil || res.Problem.Code != sup.CodeNodeInUse || !strings.Contains(res.Problem.Detail, want) {
			t.Errorf("registering %s with another ID: got %+v, want %s with %q",
				name, res.Problem, sup.CodeNodeInUse, want)
		}
	}
}

// At the supervisor limit, a manifest can still be applied if it adds no supervisor.
func TestApplyQuotaCountsAddedChildren(t *testing.T) {
	w := newWorld(t)
	w.register("n1")
	pool := spec("pool", childOf("w1"), childOf("db{;d1}"))
	w.ask(Command{StartSupervisor: &StartSupervisor{Spec: pool, Home: "n1"}})
	w.settle()
	same, more := spec("pool", childOf("w1#2"), childOf("db{;d1,d2}")), spec("pool", childOf("db{;d1}"), childOf("more{;}"))
	w.s.running = maxSupervisors
	if _, p := w.s.Changes(&same); p != nil {
		t.Errorf("Changes of a manifest that adds no supervisor = %v at the limit, want no problem", p)
	}
	if _, p := w.s.Changes(&more); p == nil || p.Code != sup.CodeQuotaExceeded {
		t.Errorf("exceeding the supervisor limit: %v", p)
	}
}

// A requests table over its bound forgets the oldest outcomes, never a pending request.
func TestKeysAreBounded(t *testing.T) {
	q := newRequests()
	for i := range 10 {
		ordered.Add(&q.pending, &request{Key: fmt.Sprintf("p%d", i)})
		q.keep(&request{Key: fmt.Sprintf("o%d", i), Own: true, Born: int64(2 * i), Outcome: &Outcome{}})
		q.keep(&request{Key: fmt.Sprintf("c%d", i), Born: int64(2*i + 1), Outcome: &Outcome{}})
	}
	q.expire(0, 15, 0)
	if q.len() != 15 || q.pending.Len() != 10 {
		t.Fatalf("%d are kept, %d of them pending", q.len(), q.pending.Len())
	}
	for _, k := range []string{"c9", "o9", "c8", "o8", "c7", "p0"} {
		if q.get(k) == nil {
			t.Errorf("%s is forgotten", k)
		}
	}
	q.expire(0, 5, 0)
	if q.len() != 10 {
		t.Errorf("pending requests are forgotten: %d are left", q.len())
	}
}

// The oldest replies are evicted at the size limit, or when their keys expire. Eviction keeps the
// record that the call completed.
func TestRepliesAreBounded(t *testing.T) {
	q := newRequests()
	for i := range 10 {
		q.keep(&request{Key: fmt.Sprintf("r%d", i), Born: int64(i), Outcome: &Outcome{Reply: make([]byte, 10)}})
	}
	q.forgetReplies(35)
	for i := range 10 {
		o := q.get(fmt.Sprintf("r%d", i)).Outcome
		switch kept := len(o.Reply) == 10; {
		case kept != (i >= 7):
			t.Errorf("reply %d has %d bytes, want only the replies from 7 on to keep their 10 bytes", i, len(o.Reply))
		case !kept && o.Unkept != 10:
			t.Errorf("reply %d was dropped with Unkept = %d, want 10", i, o.Unkept)
		}
	}
	q.expire(0, 2, 0)
	switch {
	case q.len() != 2:
		t.Errorf("%d requests are left after the expiry, want 2", q.len())
	case q.replies != 20 || q.replying.Len() != 2:
		t.Errorf("%d replies of %d bytes are left after the expiry, want 2 of 20 bytes", q.replying.Len(), q.replies)
	}
	if o := (Outcome{Reply: make([]byte, MaxReply+1)}).Kept(); o.Reply != nil || o.Unkept != MaxReply+1 {
		t.Errorf("a reply of %d bytes is kept: %d, not kept: %d", MaxReply+1, len(o.Reply), o.Unkept)
	}
}

// A full queue returns busy, which is not recorded as an outcome, so the key can be reused.
func TestFullQueueIsBusy(t *testing.T) {
	w := newWorld(t)
	w.register("n1")
	w.ask(Command{StartSupervisor: &StartSupervisor{Spec: spec("pool", child("w0", sup.Permanent))}})
	for i := range maxQueue {
		cs := child(sup.ChildID(fmt.Sprintf("x%d", i)), sup.Permanent)
		w.s.Apply(w.s.index+1, Entry{Commands: []Command{{StartChild: &StartChild{Supervisor: "pool", Spec: &cs}}}})
	}
	cs := child("one-more", sup.Permanent)
	c := Command{Request: &Request{Key: "more", Hash: []byte("h")}, StartChild: &StartChild{Supervisor: "pool", Spec: &cs}}
	a := w.apply(c)
	switch r := a.Results[0]; {
	case r.Status != Refused:
		t.Fatalf("a request to a full queue: got %+v, want a refusal", r)
	case r.Problem.Code != sup.CodeBusy || r.Problem.Bound != maxQueue:
		t.Fatalf("a request to a full queue: got %s with the bound %d, want %s with %d",
			r.Problem.Code, r.Problem.Bound, sup.CodeBusy, maxQueue)
	}
	w.startAll()
	a = w.apply(c)
	if a.Results[0].Status != Pending {
		t.Fatalf("result is %+v", a.Results[0])
	}
	w.settle()
	if n := w.s.Counts("pool").Active; n != maxQueue+2 {
		t.Fatalf("%d children run", n)
	}
}

// A change that affects too many children is rejected without effect, even as a dry run.
func TestChangesAreBounded(t *testing.T) {
	w := newWorld(t)
	w.ask(Command{StartSupervisor: &StartSupervisor{Spec: spec("pool")}})
	var children []sup.ChildSpec
	for i := range MaxChanges + 1 {
		children = append(children, child(sup.ChildID(fmt.Sprintf("w%d", i)), sup.Permanent))
	}
	next := spec("pool", children...)
	if _, p := w.s.Changes(&next); p == nil || p.Code != sup.CodeQuotaExceeded || p.Bound != MaxChanges {
		t.Errorf("previewing too many changes: got %+v, want %s with the bound %d",
			p, sup.CodeQuotaExceeded, MaxChanges)
	}
	switch r := w.apply(Command{ApplyManifest: &ApplyManifest{Spec: next}}).Results[0]; {
	case r.Status != Refused:
		t.Errorf("applying too many changes: got %+v, want a refusal", r)
	case r.Problem.Code != sup.CodeQuotaExceeded || r.Problem.Bound != MaxChanges:
		t.Errorf("applying too many changes: got %s with the bound %d, want %s with %d",
			r.Problem.Code, r.Problem.Bound, sup.CodeQuotaExceeded, MaxChanges)
	}
	if n := w.s.Counts("pool").Specs; n != 0 {
		t.Errorf("got %d children", n)
	}
}

// Only the last 1,000 stopped supervisors stay readable (S37).
func TestStoppedSupervisorsAreForgotten(t *testing.T) {
	w := newWorld(t)
	for i := range MaxStopped + 10 {
		n := sup.Name(fmt.Sprintf("s%d", i))
		w.s.Apply(w.s.index+1, Entry{Commands: []Command{
			{StartSupervisor: &StartSupervisor{Spec: spec(n)}}, {StopSupervisor: &StopSupervisor{Name: n}},
		}})
	}
	if err := w.s.Check(); err != nil {
		t.Fatal(err)
	}
	if w.s.supervisors.Len() != MaxStopped {
		t.Fatalf("%d stopped supervisors are kept, want %d", w.s.supervisors.Len(), MaxStopped)
	}
	if w.s.Supervisor("s9") != nil {
		t.Fatal("s9 is kept, want it forgotten as one of the ten oldest")
	}
	if w.s.Supervisor("s10") == nil {
		t.Fatal("s10 is forgotten, want it kept")
	}
	w.reboot()
}

// Details are cut at the start of a rune.
func TestDetailsAreBounded(t *testing.T) {
	w := newWorld(t)
	w.register("n1")
	w.ask(Command{StartSupervisor: &StartSupervisor{Spec: spec("pool", child("w0", sup.Transient))}})
	w.settle()
	w.report(key("pool", "w0"), ReportEnded, sup.ExitShutdown, "x"+strings.Repeat("ü", MaxDetail))
	d := w.s.Child(key("pool", "w0")).LastExit.Detail
	if len(d) != MaxDetail-1 || !utf8.ValidString(d) {
		t.Fatalf("detail has %d bytes, valid=%t", len(d), utf8.ValidString(d))
	}
}

// Pages of children are contiguous, even if the last child of a page has been removed.
func TestChildrenArePaged(t *testing.T) {
	w := newWorld(t)
	w.register("n1")
	var specs []sup.ChildSpec
	for i := range 200 {
		specs = append(specs, child(sup.ChildID(fmt.Sprintf("w%d", i)), sup.Temporary))
	}
	w.ask(Command{StartSupervisor: &StartSupervisor{Spec: spec("pool", specs...)}})
	w.settle()
	for i := 30; i < 100; i++ { // holes
		w.report(key("pool", specs[i].ID), ReportEnded, sup.ExitNormal, "")
	}
	var ids []sup.ChildID
	after, pages := "", 0
	for {
		page, next := w.s.Children("pool", after, 7, nil)
		for _, c := range page {
			ids = append(ids, c.ID)
		}
		if pages++; next == "" {
			break
		}
		if after = next; pages == 2 {
			w.report(key("pool", page[len(page)-1].ID), ReportEnded, sup.ExitNormal, "")
		}
	}
	if len(ids) != 130 {
		t.Fatalf("%d pages list %d children, want 130: %v", pages, len(ids), ids)
	}
	if ids[0] != "w0" || ids[29] != "w29" || ids[30] != "w100" || ids[129] != "w199" {
		t.Fatalf("the pages list %v, want w0 to w29 and w100 to w199", ids)
	}
	some, next := w.s.Children("pool", "", 3, func(c *sup.ChildInfo) bool { return strings.HasSuffix(string(c.ID), "5") })
	if len(some) != 3 || some[2].ID != "w25" {
		t.Fatalf("the first filtered page is %v, want three children that end with w25", some)
	}
	if next == "" {
		t.Fatal("the first filtered page has no cursor, want one for the next page")
	}
}

// A captured image is unaffected by later changes to the state.
func TestImageIsImmutable(t *testing.T) {
	w := newWorld(t)
	w.register("n1")
	w.ask(Command{StartSupervisor: &StartSupervisor{Spec: spec("pool", child("w0", sup.Permanent), child("w1", sup.Temporary))}})
	w.settle()
	image, want := w.s.Capture(), snapshot(t, w.s)
	w.report(key("pool", "w0"), ReportEnded, sup.ExitError, "boom")
	w.report(key("pool", "w1"), ReportEnded, sup.ExitError, "boom")
	w.register("n2")
	w.apply(Command{Bump: &Bump{Gen: 7}})
	w.ask(Command{StopSupervisor: &StopSupervisor{Name: "pool"}})
	var got strings.Builder
	if _, err := image.WriteTo(&got); err != nil || got.String() != string(want) {
		t.Fatalf("the image changed with the state (%v)", err)
	}
}

// The checkpoints of a supervisor's children share a size limit (S60). Deleting a checkpoint or its
// child frees space.
func TestCheckpointsAreBounded(t *testing.T) {
	w := newWorld(t)
	w.register("n1")
	full := MaxCheckpoints / MaxCheckpoint
	id := func(i int) sup.ChildID { return sup.ChildID(fmt.Sprint("w", i)) }
	var children []sup.ChildSpec
	for i := range full + 2 {
		children = append(children, child(id(i), sup.Permanent))
	}
	w.ask(Command{StartSupervisor: &StartSupervisor{Spec: spec("pool", children...)}})
	w.startAll()
	state := make([]byte, MaxCheckpoint) // shared, to avoid allocating 64 MiB
	keep := func(i int, want sup.Code) {
		t.Helper()
		e := w.entry(Command{Checkpoint: &Checkpoint{Key: key("pool", id(i)), State: state}})
		var got sup.Code
		if p := w.s.Apply(w.s.index+1, e).Results[0].Problem; p != nil {
			got = p.Code
		}
		if got != want {
			t.Errorf("checkpoint %d: got %q, want %q", i, got, want)
		}
	}
	for i := range full {
		keep(i, "")
	}
	keep(0, "") // again
	keep(full, sup.CodeQuotaExceeded)
	w.apply(Command{Checkpoint: &Checkpoint{Key: key("pool", id(0)), Forget: true}})
	keep(full, "")
	keep(full+1, sup.CodeQuotaExceeded)
	w.ask(Command{TerminateChild: &TerminateChild{Key: key("pool", id(1))}})
	w.settle()
	keep(full+1, "")
}
