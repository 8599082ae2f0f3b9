package actor_test

import (
	"context"
	"crypto/rand"
	"encoding/pem"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/test/machine"
)

// Each benchmark has a baseline in the same run: a channel or a goroutine.

var (
	tick   = actor.DefineCast[*int]("bench.tick")
	ping   = actor.DefineCall[int, int]("bench.ping")
	settle = actor.DefineCall[struct{}, struct{}]("bench.sync")
	reject = actor.DefineCall[struct{}, struct{}]("bench.reject")

	errRejected = errors.New("no such user")
)

func benchSystem(b testing.TB) *actor.System {
	w := actor.New("bench", func(*actor.Context, struct{}) (*state, error) { return &state{}, nil })
	actor.OnCast(w, tick, func(_ *actor.Context, s *state, _ *int) error { s.n++; return nil })
	actor.OnCall(w, ping, func(_ *actor.Context, _ *state, n int) (int, error) { return n, nil })
	actor.OnCall(w, settle, func(*actor.Context, *state, struct{}) (struct{}, error) { return struct{}{}, nil })
	actor.OnCall(w, reject, func(*actor.Context, *state, struct{}) (struct{}, error) { return struct{}{}, errRejected })
	reg := actor.NewRegistry()
	reg.Register(w)
	var deadline atomic.Int64
	start := time.Now()
	deadline.Store(int64(time.Hour))
	s := actor.NewSystem(actor.Options{Registry: reg, Open: func() bool { return int64(time.Since(start)) < deadline.Load() }})
	b.Cleanup(s.Close)
	return s
}

func benchRef(b *testing.B, s *actor.System, i int) actor.Ref {
	id := fmt.Sprint("w", i)
	if err := s.Spawn(actor.Spec{Key: key(id), Incarnation: 1, Behavior: "bench"}); err != nil {
		b.Fatal(err)
	}
	ref := s.Ref("s", id)
	if _, err := settle.Call(context.Background(), ref, struct{}{}); err != nil {
		b.Fatal(err)
	}
	return ref
}

// casts runs pairs of senders and receivers. A sender yields if the mailbox is full.
func casts(b *testing.B, pairs int) {
	s := benchSystem(b)
	var refs []actor.Ref
	for i := range pairs {
		refs = append(refs, benchRef(b, s, i))
	}
	v := new(int)
	b.ReportAllocs()
	b.ResetTimer()
	var all sync.WaitGroup
	for _, ref := range refs {
		all.Go(func() {
			ctx := context.Background()
			for i := 0; i < b.N/pairs+1; {
				switch err := tick.Cast(ctx, ref, v); {
				case err == nil:
					i++
				case errors.Is(err, actor.ErrBusy):
					runtime.Gosched()
				default:
					b.Error(err)
					return
				}
			}
			settle.Call(ctx, ref, struct{}{})
		})
	}
	all.Wait()
}

func channels(b *testing.B, pairs int) {
	v := new(int)
	b.ReportAllocs()
	var all sync.WaitGroup
	for range pairs {
		ch := make(chan any, 1000)
		all.Go(func() {
			for range b.N/pairs + 1 {
				ch <- v
			}
			close(ch)
		})
		all.Go(func() {
			n := 0
			for range ch {
				n++
			}
		})
	}
	all.Wait()
}

func BenchmarkCast1(b *testing.B)    { casts(b, 1) }
func BenchmarkChannel1(b *testing.B) { channels(b, 1) }
func BenchmarkCast8(b *testing.B)    { casts(b, 8) }
func BenchmarkChannel8(b *testing.B) { channels(b, 8) }

func BenchmarkCall(b *testing.B) {
	s := benchSystem(b)
	ref := benchRef(b, s, 0)
	b.ReportAllocs()
	for b.Loop() {
		if _, err := ping.Call(context.Background(), ref, 1); err != nil {
			b.Fatal(err)
		}
	}
}

// rejections returns a function that makes a call which an actor with the given secrets rejects.
func rejections(tb testing.TB, secrets map[string][]byte) func() {
	s := benchSystem(tb)
	if err := s.Spawn(actor.Spec{Key: key("w"), Incarnation: 1, Behavior: "bench", Secrets: secrets}); err != nil {
		tb.Fatal(err)
	}
	ref := s.Ref("s", "w")
	return func() {
		if _, err := reject.Call(context.Background(), ref, struct{}{}); !errors.Is(err, errRejected) {
			tb.Fatalf("reject.Call returned %v, want %v", err, errRejected)
		}
	}
}

// signingKey is as long as an RSA key of 2,048 bits.
func signingKey() map[string][]byte {
	der := make([]byte, 1218)
	rand.Read(der)
	return map[string][]byte{"SIGNING_KEY": pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})}
}

func BenchmarkRejectedCall(b *testing.B) {
	for name, secrets := range map[string]map[string][]byte{"plain": nil, "with a key": signingKey()} {
		b.Run(name, func(b *testing.B) {
			call := rejections(b, secrets)
			b.ReportAllocs()
			for b.Loop() {
				call()
			}
		})
	}
}

func TestMaskIsBuiltOnce(t *testing.T) {
	plain, keyed := testing.AllocsPerRun(200, rejections(t, nil)), testing.AllocsPerRun(200, rejections(t, signingKey()))
	if keyed > plain+10 {
		t.Errorf("a rejected call makes %.0f allocations with a key, and %.0f without it", keyed, plain)
	}
}

func BenchmarkChannelRoundTrip(b *testing.B) {
	type ask struct {
		n     int
		reply chan int
	}
	ch := make(chan ask)
	done := make(chan struct{})
	go func() {
		for a := range ch {
			a.reply <- a.n
		}
		close(done)
	}()
	reply := make(chan int, 1)
	b.ReportAllocs()
	for b.Loop() {
		ch <- ask{1, reply}
		<-reply
	}
	close(ch)
	<-done
}

// BenchmarkRatios alternates calls and casts with channels, so that background load affects both,
// and reports the ratio of the best times (G9).
func BenchmarkRatios(b *testing.B) {
	const turns, each = 12, 20_000
	s := benchSystem(b)
	var refs []actor.Ref
	for i := range 8 {
		refs = append(refs, benchRef(b, s, i))
	}
	ctx, v, start := context.Background(), new(int), time.Now()
	cast := func(pairs int) {
		var all sync.WaitGroup
		for _, ref := range refs[:pairs] {
			all.Go(func() {
				for i := 0; i < each/pairs; {
					if err := tick.Cast(ctx, ref, v); err == nil {
						i++
					} else {
						runtime.Gosched()
					}
				}
				settle.Call(ctx, ref, struct{}{})
			})
		}
		all.Wait()
	}
	channel := func(pairs int) {
		var all sync.WaitGroup
		for range pairs {
			ch := make(chan any, 1000)
			all.Go(func() {
				for range each / pairs {
					ch <- v
				}
				close(ch)
			})
			all.Go(func() {
				for range ch {
				}
			})
		}
		all.Wait()
	}
	kinds := []struct {
		name      string
		run, bare func()
	}{
		{"call/channel", func() {
			for range each {
				ping.Call(ctx, refs[0], 1)
			}
		}, func() { bareCalls(each) }},
		{"parts/channel", func() { // the minimum for a call: cancellation and three clock reads (one for the deadline, two for the lease)
			ask, reply := make(chan any), make(chan any, 1)
			go func() {
				for n := range ask {
					clock = time.Since(start) + time.Since(start) + time.Since(start)
					reply <- n.(int) + 1
				}
			}()
			within, cancel := context.WithCancel(ctx)
			defer cancel()
			for i := range each {
				ask <- i
				select {
				case <-reply:
				case <-within.Done():
				}
			}
			close(ask)
		}, func() { bareCalls(each) }},
		{"cast1/channel", func() { cast(1) }, func() { channel(1) }},
		{"cast8/channel", func() { cast(8) }, func() { channel(8) }},
	}
	for b.Loop() {
		for _, k := range kinds {
			best := [2]time.Duration{time.Hour, time.Hour}
			for range turns {
				for i, f := range []func(){k.run, k.bare} {
					began := time.Now()
					f()
					best[i] = min(best[i], time.Since(began))
				}
			}
			b.ReportMetric(float64(best[0])/float64(best[1]), k.name)
		}
	}
}

// bareCalls are round trips over channels.
func bareCalls(n int) {
	ask, reply := make(chan int), make(chan int, 1)
	go func() {
		for n := range ask {
			reply <- n
		}
	}()
	for i := range n {
		ask <- i
		<-reply
	}
	close(ask)
}

// clock holds the last clock reading.
var clock time.Duration

func BenchmarkSpawn(b *testing.B) {
	s := benchSystem(b)
	ids := make([]actor.Key, b.N)
	for i := range ids {
		ids[i] = key(fmt.Sprint("w", i))
	}
	b.ReportAllocs()
	b.ResetTimer()
	for _, k := range ids {
		if err := s.Spawn(actor.Spec{Key: k, Incarnation: 1, Behavior: "bench", InitTimeout: time.Minute}); err != nil {
			b.Fatal(err)
		}
	}
	b.StopTimer()
}

func BenchmarkGoroutine(b *testing.B) {
	var all sync.WaitGroup
	quit := make(chan struct{})
	b.ReportAllocs()
	for range b.N {
		ch := make(chan any, 1)
		all.Go(func() {
			select {
			case <-ch:
			case <-quit:
			}
		})
	}
	b.StopTimer()
	close(quit)
	all.Wait()
}

// An idle actor that has handled a message costs about 250 bytes, including its key (G7). There is
// no init timeout, because the runtime frees stopped timers lazily.
func TestIdleActorIsSmall_G7(t *testing.T) {
	const n, idleBound = 20_000, 300
	s := benchSystem(t)
	before := heap()
	for i := range n {
		k := key(fmt.Sprint("w", i))
		if err := s.Spawn(actor.Spec{Key: k, Incarnation: 1, Behavior: "bench"}); err != nil {
			t.Fatal(err)
		}
		if _, err := settle.Call(context.Background(), s.Ref("s", fmt.Sprint("w", i)), struct{}{}); err != nil {
			t.Fatal(err)
		}
	}
	each := int64(heap()-before) / n
	t.Logf("%d bytes an actor", each)
	if each > idleBound && !machine.RaceDetector {
		t.Errorf("an idle actor costs %d bytes", each)
	}
}

func heap() uint64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}
