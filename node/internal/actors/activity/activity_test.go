package activity

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/internal/actors/actorhost"
)

var work = actor.DefineCast[time.Duration]("work")

// observeWorker returns a function that queues messages for one actor, each of which takes the given time.
func observeWorker(t *testing.T) (*observer, func(count int, each time.Duration)) {
	b := actor.New("worker", func(*actor.Context, struct{}) (int, error) { return 0, nil })
	actor.OnCast(b, work, func(_ *actor.Context, _ int, d time.Duration) error { time.Sleep(d); return nil })
	registry := actor.NewRegistry()
	registry.Register(b)
	s := actor.NewSystem(actorhost.Options{Registry: registry})
	t.Cleanup(s.Close)
	w := s.Ref("app", "w")
	if err := s.Spawn(actorhost.Spec{Key: w.Key(), Incarnation: 1, Behavior: "worker"}); err != nil {
		t.Fatal(err)
	}
	o := Hooks(nil, registry, func() *actorhost.System { return s }).Metrics.(*observer)
	go o.run(t.Context())
	synctest.Wait()
	return o, func(count int, each time.Duration) {
		for range count {
			if err := work.Cast(t.Context(), w, each); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
	}
}

type readings struct{ handled, seconds, deepest, queued float64 }

func read(t *testing.T, o *observer) readings {
	registry := prometheus.NewRegistry()
	registry.MustRegister(o)
	byName, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	h := byName[0].Metric[0].Histogram
	return readings{float64(h.GetSampleCount()), h.GetSampleSum(), byName[1].Metric[0].Gauge.GetValue(), byName[2].Metric[0].Gauge.GetValue()}
}

func TestStuckHandlerIsAProblemButABacklogIsNot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, send := observeWorker(t)
		check := func(after time.Duration, problem string, want readings) {
			t.Helper()
			time.Sleep(after)
			synctest.Wait()
			if got, _, _ := strings.Cut(strings.Join(*o.stuck.Load(), ""), ","); got != problem || read(t, o) != want {
				t.Errorf("got %q and %+v, want %q and %+v", got, read(t, o), problem, want)
			}
		}
		send(1, time.Minute)
		send(10, 20*time.Second)
		check(45*time.Second, "a handler of app/w has run for at least 30s", readings{0, 0, 10, 10})
		check(100*time.Second, "", readings{5, 140, 5, 5}) // the rest of a batch still waits
		check(time.Hour, "", readings{11, 260, 0, 0})
	})
}

func TestTimingIsBoundedAndResumes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, send := observeWorker(t)
		send(5000, 0)
		time.Sleep(2 * time.Second)
		send(1, time.Second)
		time.Sleep(time.Minute)
		if got, want := read(t, o), (readings{handled: 1001, seconds: 1}); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}

func TestIdempotencyKeysAreReportedBeforeTheyRunOut(t *testing.T) {
	if found := scarceKeys(559_999, 700_000); len(found) != 0 {
		t.Errorf("below 80%% of the keys: %+v, want no problem", found)
	}
	if found := scarceKeys(560_000, 700_000); len(found) != 1 || !strings.Contains(found[0].Detail, "700000") {
		t.Errorf("at 80%% of the keys: %+v, want a problem that names the limit", found)
	}
}
