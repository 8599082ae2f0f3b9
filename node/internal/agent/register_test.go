package agent

import (
	"slices"
	"testing"

	"github.com/supnode/supnode/internal/lease"
	sup "github.com/supnode/supnode/supervisor"
)

func TestA4_RegistersByNamingSessionThatItReplaces(t *testing.T) {
	r := newRig(t, func(c *Config) { c.Behaviors, c.Voter, c.Level = []string{"exec"}, true, 3 })
	got := hellos(r.step(StreamUp{Stream: 1}))
	if len(got) != 1 {
		t.Fatalf("a new stream sent the Hellos %+v, want one", got)
	}
	if got[0].Node != "n1" || got[0].ID != "u1" || got[0].Gen != 1 || !got[0].Session.IsZero() {
		t.Fatalf("the Hello is %+v, want the node n1, the ID u1, generation 1 and no session", got[0])
	}
	if got[0].Settings != settings() {
		t.Fatalf("the Hello has the settings %+v, want %+v", got[0].Settings, settings())
	}
	reg := registers(r.welcome(session(7), true))
	if len(reg) != 1 {
		t.Fatalf("the Welcome led to the registrations %+v, want one", reg)
	}
	if reg[0].Replaces != session(7) {
		t.Fatalf("the registration replaces the session %v, want %v", reg[0].Replaces, session(7))
	}
	if reg[0].Nonce == 0 || reg[0].Reconnects {
		t.Fatalf("the registration is %+v, want a nonce and Reconnects = false", reg[0])
	}
	if !reg[0].Voter || reg[0].Level != 3 || reg[0].Behaviors[0] != "exec" {
		t.Fatalf("the registration is %+v, want a voter of level 3 with the behavior exec, as configured", reg[0])
	}
	r.registered(session(8))
	if r.m.session != session(8) || r.m.hasLease() {
		t.Errorf("session %v, live %v", r.m.session, r.m.hasLease())
	}
}

func TestA4_BeforeFirstGrantNothingRuns(t *testing.T) {
	r := newRig(t)
	r.step(StreamUp{Stream: 1})
	r.welcome(sup.Session{}, false)
	r.registered(session(1))
	r.spawn("a", 10)
	r.spawn("b", 11)
	r.spawn("c", 12)
	r.stop("b", 11, sec)
	if has[Spawn](r.got) {
		t.Fatalf("spawned without a grant: %v", r.got)
	}
	r.wantSentReports("b 11 ended shutdown")
	got := find[Spawn](r.grant())
	if len(got) != 2 || got[0].Key != key("a") || got[1].Key != key("c") {
		t.Fatalf("the first grant led to the spawns %+v, want a and c", got)
	}
	if !first[Lease](r.got) {
		t.Errorf("spawned before the lease was announced: %v", r.got)
	}
}

func TestA4_LateGrantIsIgnored(t *testing.T) {
	r := newRig(t)
	r.step(StreamUp{Stream: 1})
	r.welcome(sup.Session{}, false)
	r.registered(session(1))
	r.spawn("a", 10)
	r.now += ttl
	if r.grant(); has[Lease](r.got) || has[Spawn](r.got) {
		t.Errorf("did %v", r.got)
	}
}

func TestA4_RegistersOnlyAfterPreviousSessionStops(t *testing.T) {
	r := leased(t, 1)
	r.run("a", 10)
	r.run("b", 11)
	r.frame(lease.ToAgent{Refused: &lease.Refused{Session: session(1), Gen: 1}})
	r.step(StreamUp{Stream: 2})
	r.welcome(session(2), true)
	r.end("a", 10, sup.ExitKilled)
	if got := registers(r.got); len(got) != 0 {
		t.Fatalf("registers with b left: %v", got)
	}
	if got := registers(r.end("b", 11, sup.ExitKilled)); len(got) != 1 || got[0].Replaces != session(2) || !got[0].Reconnects {
		t.Errorf("the last exit led to the registrations %+v, want one that reconnects and replaces the session %v",
			got, session(2))
	}
}

func TestA4_RetriesWithNewNonceAndTakesOnlyNewestAnswer(t *testing.T) {
	r := newRig(t)
	r.step(StreamUp{Stream: 1})
	one := registers(r.welcome(session(1), true))[0].Nonce
	again := registers(r.pass(ttl / 3))
	if len(again) != 1 {
		t.Fatalf("the stall led to the registrations %+v, want one", again)
	}
	if again[0].Nonce == one {
		t.Fatalf("the second registration repeats the nonce %v, want a new one", one)
	}
	if again[0].Replaces != session(1) {
		t.Fatalf("the second registration replaces the session %v, want %v", again[0].Replaces, session(1))
	}
	r.frame(lease.ToAgent{Registered: &lease.Registered{Nonce: one, Session: session(2), Current: session(2)}})
	if !r.m.session.IsZero() {
		t.Fatal("the answer to an older attempt was accepted")
	}
	stale := registers(r.frame(lease.ToAgent{Registered: &lease.Registered{Nonce: again[0].Nonce, Current: session(2)}}))
	if len(stale) != 1 || stale[0].Replaces != session(2) {
		t.Fatalf("after stale: %v", stale)
	}
	r.registered(session(3))
	if r.m.session != session(3) {
		t.Errorf("session %v", r.m.session)
	}
	r.frame(lease.ToAgent{Registered: &lease.Registered{Nonce: stale[0].Nonce, Session: session(9)}})
	if r.m.session != session(3) {
		t.Error("a second answer was accepted")
	}
}

func TestA4_NewStreamResumesLiveSession(t *testing.T) {
	r := leased(t, 2)
	r.run("a", 10)
	r.spawn("b", 11)
	r.step(StreamDown{Stream: 1})
	hello := hellos(r.step(StreamUp{Stream: 2}))
	want := []lease.Held{{Key: key("a"), Inc: inc(10), Running: true}, {Key: key("b"), Inc: inc(11)}}
	if len(hello) != 1 || hello[0].Session != session(2) {
		t.Fatalf("the new stream sent the Hellos %+v, want one for the session %v", hello, session(2))
	}
	if !slices.Equal(hello[0].Holding, want) {
		t.Fatalf("the Hello lists the children %+v, want %+v", hello[0].Holding, want)
	}
	r.welcome(session(2), true)
	if len(registers(r.got)) != 0 || has[Fence](r.got) || len(renewals(r.got)) != 1 {
		t.Errorf("the Welcome to the live session led to %+v, want one renewal, no registration and no fence", r.got)
	}
}

func TestGenerations(t *testing.T) {
	t.Run("a newer one is remembered", func(t *testing.T) {
		r := newRig(t)
		r.step(StreamUp{Stream: 1})
		got := find[Remember](r.frame(lease.ToAgent{Welcome: &lease.Welcome{Gen: 4, TTL: ttl, H: h}}))
		switch {
		case len(got) != 1 || got[0].Gen != 4:
			t.Errorf("a Welcome of generation 4 led to the Remember actions %+v, want one of generation 4", got)
		case len(registers(r.got)) != 1:
			t.Errorf("a Welcome of generation 4 led to %+v, want one registration", r.got)
		}
	})
	t.Run("an older leader has to bump first", func(t *testing.T) {
		r := newRig(t, func(c *Config) { c.Gen = 5 })
		r.step(StreamUp{Stream: 1})
		r.frame(lease.ToAgent{Welcome: &lease.Welcome{Gen: 3, Current: session(1), Live: true, TTL: ttl, H: h}})
		if len(registers(r.got)) != 0 {
			t.Fatalf("registered in an older generation: %v", r.got)
		}
		if hung := find[Hangup](r.pass(h)); len(hung) != 1 {
			t.Errorf("keeps the stream: %v", hung)
		}
		r.step(StreamDown{Stream: 1})
		r.step(StreamUp{Stream: 2})
		r.frame(lease.ToAgent{Welcome: &lease.Welcome{Gen: 6, Current: session(1), TTL: ttl, H: h}})
		if len(registers(r.got)) != 1 {
			t.Errorf("does not register: %v", r.got)
		}
	})
	t.Run("a session from an older generation must be discarded", func(t *testing.T) {
		r := newRig(t, func(c *Config) { c.Gen = 5 })
		r.step(StreamUp{Stream: 1})
		r.frame(lease.ToAgent{Welcome: &lease.Welcome{Gen: 5, TTL: ttl, H: h}})
		r.registered(session(9))
		if !r.m.session.IsZero() {
			t.Error("taken")
		}
	})
}

func TestRejectedNodeStopsEverything(t *testing.T) {
	r := leased(t, 1)
	r.run("a", 10)
	r.step(StreamUp{Stream: 2})
	r.frame(lease.ToAgent{Welcome: &lease.Welcome{Gen: 1, Refused: "lease_ttl differs"}})
	switch got := find[Rejected](r.got); {
	case !first[Fence](r.got):
		t.Errorf("the refusal led to %+v, want Fence first", r.got)
	case len(got) != 1 || got[0].Why != "lease_ttl differs":
		t.Errorf(`the refusal led to the Rejected actions %+v, want one with "lease_ttl differs"`, got)
	}
	r2 := newRig(t)
	r2.step(StreamUp{Stream: 1})
	r2.welcome(sup.Session{}, false)
	r2.frame(lease.ToAgent{Registered: &lease.Registered{Nonce: r2.m.registration.nonce, Refused: "node_in_use"}})
	if got := find[Rejected](r2.got); len(got) != 1 {
		t.Errorf("did %v", r2.got)
	}
}

func TestNoncesOfOtherSeedsDiffer(t *testing.T) {
	seen := map[uint64]bool{}
	for seed := range uint64(50) {
		m := New(Config{Seed: seed << 32})
		for range 50 {
			n := m.nextRandom()
			if n == 0 || seen[n] {
				t.Fatalf("nonce %d again", n)
			}
			seen[n] = true
		}
	}
}
