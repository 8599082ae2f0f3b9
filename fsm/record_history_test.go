package fsm

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/supnode/supnode/internal/format/fastcbor"
	sup "github.com/supnode/supnode/supervisor"
)

// Nodes read their events under the lock that Apply waits for: after a burst, a page takes one allocation, not a growing slice.
func TestEventPageIsAllocatedExactly(t *testing.T) {
	var h history
	encoded, err := fastcbor.Append(nil, sup.Event{Type: "child_started"})
	if err != nil {
		t.Fatal(err)
	}
	for range 1000 {
		h.add(encoded, 0)
	}
	for _, c := range []struct {
		since       uint64
		limit, want int
	}{{0, 700, 700}, {0, 5000, 1000}, {900, 700, 100}, {1000, 700, 0}, {2000, 700, 0}, {0, 0, 0}} {
		if got := h.after(c.since, c.limit); len(got) != c.want || cap(got) != c.want {
			t.Errorf("after %d, at most %d: %d events with capacity %d, want %d", c.since, c.limit, len(got), cap(got), c.want)
		}
	}
}

func TestEventsOfAnAppIncludeThoseOfItsNodes(t *testing.T) {
	s := New()
	for i, e := range []sup.Event{
		{Supervisor: "shop"}, {Supervisor: "blog"}, {Supervisor: "shop/sub", Child: "w"}, {Node: "n1"},
		{Node: "n1", AffectedChildren: []sup.Key{key("blog", "w"), key("shop", "w")}}, {Supervisor: "shop"},
	} {
		e.ID = uint64(i + 1)
		encoded, err := fastcbor.Append(nil, e)
		if err != nil {
			t.Fatal(err)
		}
		s.history.add(encoded, 0)
	}
	for app, want := range map[sup.Name][]uint64{"shop": {3, 5}, "blog": {2, 5}, "": {2, 3, 4, 5}} {
		var got []uint64
		for e := range s.EventsOf(app, 1, 5) {
			got = append(got, e.ID)
		}
		if !slices.Equal(got, want) {
			t.Errorf("the events of %q are %v, want %v", app, got, want)
		}
	}
}

// A read concurrent with Apply sees a consistent history while events are added and evicted.
func TestEventsAreReadableDuringAppends(t *testing.T) {
	var h history
	add := func(n int) {
		for range n {
			encoded, err := fastcbor.Append(nil, sup.Event{ID: h.newest + 1})
			if err != nil {
				t.Fatal(err)
			}
			h.add(encoded, 8<<10)
		}
	}
	add(500)
	since := h.newest - 100
	events := h.from(since)
	for e := range events {
		if since++; e.ID != since {
			t.Fatalf("got event %d, want %d", e.ID, since)
		}
		add(50)
	}
	if since != 500 || h.oldest() < 500 {
		t.Errorf("read up to %d, kept from %d on", since, h.oldest())
	}
}

// A server verifies each of its snapshots, which must not take the memory of a second history.
func TestVerificationChecksEveryChunkButKeepsOne(t *testing.T) {
	for name, damage := range map[string]func(*chunk){
		"sound":       nil,
		"wrong count": func(c *chunk) { c.Count++ },
		"gap":         func(c *chunk) { c.First-- },
		"torn":        func(c *chunk) { c.Data = c.Data[:len(c.Data)-1] },
	} {
		s := New()
		for range 1000 {
			s.history.add(make([]byte, 50), MinEventHistory)
		}
		if damage != nil {
			damage(&s.history.chunks[2])
		}
		var snapshot bytes.Buffer
		if _, err := s.Capture().WriteTo(&snapshot); err != nil {
			t.Fatal(err)
		}
		restored, err := restore(&snapshot, restoreOptions{dropsEvents: true})
		if damage != nil && !errors.Is(err, ErrCorrupt) || damage == nil && err != nil {
			t.Errorf("%s: restore returned the error %v, want ErrCorrupt for a damaged snapshot and none otherwise",
				name, err)
		} else if err == nil && len(restored.history.chunks) != 1 {
			t.Errorf("%s: kept %d chunks, want 1", name, len(restored.history.chunks))
		}
	}
}
