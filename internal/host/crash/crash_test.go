package crash

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/internal/actors/actorhost"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	envFile = "CRASH_TEST_FILE"
	envWay  = "CRASH_TEST_WAY"
)

// ways lists the ways in which code, inside or outside an actor, can crash its process.
var ways = map[string]struct {
	init, handler func()
	want          *sup.Crash
}{
	"a goroutine of an init": {init: func() { go panic("boom\ngoroutine 1 [running] {}:") },
		want: &sup.Crash{Why: "panic: boom", Child: w1, Incarnation: sup.Incarnation{Gen: 1, Index: 5}, Behavior: "bomb"}},
	"a goroutine of a handler": {handler: func() { go func() { panic(errors.New("no such table")) }() },
		want: &sup.Crash{Why: "panic: no such table", Behavior: "bomb"}},
	"a timer": {init: func() { time.AfterFunc(0, func() { panic("late") }) },
		want: &sup.Crash{Why: "panic: late"}},
	"a stack overflow": {init: func() { debug.SetMaxStack(1 << 20); deeper(0) },
		want: &sup.Crash{Why: "a fatal error of Go's runtime", Child: w1, Incarnation: sup.Incarnation{Gen: 1, Index: 5}, Behavior: "bomb"}},
	"concurrent map writes": {init: func() { twoWriters() },
		want: &sup.Crash{Why: "a fatal error of Go's runtime", Child: w1, Incarnation: sup.Incarnation{Gen: 1, Index: 5}, Behavior: "bomb"}},
	"os.Exit": {init: func() { os.Exit(2) }},
	"SIGQUIT": {init: func() { _ = syscall.Kill(os.Getpid(), syscall.SIGQUIT) }},
	"SIGKILL": {init: func() { _ = syscall.Kill(os.Getpid(), syscall.SIGKILL) }},
}

func twoWriters() {
	runtime.GOMAXPROCS(2) // one thread is never preempted within a write
	m := map[int]int{}
	for range 2 {
		go func() {
			for {
				m[0]++
			}
		}()
	}
}

// deeper recurses until the stack overflows; n is never negative.
func deeper(n int) int {
	if depth = n; n < 0 {
		return n
	}
	return deeper(n+1) + deeper(n+2)
}

var depth int

var w1 = sup.Key{Supervisor: "pool/db", Child: "w1"}

func TestMain(m *testing.M) {
	if path := os.Getenv(envFile); path != "" {
		file, _, err := Record(path)
		if err != nil {
			panic(err)
		}
		defer file.Close()
		end(ways[os.Getenv(envWay)].init, ways[os.Getenv(envWay)].handler)
	}
	os.Exit(m.Run())
}

// end runs an actor that crashes the process.
func end(init, handler func()) {
	hit := actor.DefineCast[int]("hit")
	began := make(chan struct{})
	b := actor.New("bomb", func(*actor.Context, struct{}) (int, error) {
		close(began)
		if init != nil {
			init()
		}
		return 0, nil
	})
	actor.OnCast(b, hit, func(*actor.Context, int, int) error { handler(); return nil })
	r := actor.NewRegistry()
	r.Register(b)
	s := actor.NewSystem(actorhost.Options{Registry: r})
	token := sup.Incarnation{Gen: 1, Index: 5}.Token()
	if err := s.Spawn(actorhost.Spec{Key: actor.Key{Supervisor: string(w1.Supervisor), Child: string(w1.Child)}, Incarnation: actor.Incarnation(token), Behavior: "bomb"}); err != nil {
		panic(err)
	}
	<-began
	// The goroutine of the init has the child's labels, and would also handle a message that arrives before it ends.
	for handler != nil && (childHasGoroutine() || hit.Cast(context.Background(), s.Ref("pool/db", "w1"), 1) != nil) {
		runtime.Gosched()
	}
	select {}
}

func childHasGoroutine() bool {
	var profile strings.Builder
	_ = pprof.Lookup("goroutine").WriteTo(&profile, 1)
	return strings.Contains(profile.String(), actor.LabelChild)
}

func TestCrashAttribution(t *testing.T) {
	for name, way := range ways {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			path := filepath.Join(t.TempDir(), "crash")
			cmd := exec.Command("/proc/self/exe")
			cmd.Env = append(os.Environ(), envFile+"="+path, envWay+"="+name)
			if out, err := cmd.CombinedOutput(); err == nil {
				t.Fatalf("the process exited cleanly: %s", out)
			}
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(way.want, parse(string(text))); diff != "" {
				t.Errorf("%s\n%.2000s", diff, text)
			}
		})
	}
}

func TestLabelsAreReadWithAndWithoutQuotes(t *testing.T) {
	want := &sup.Crash{Why: "panic: boom", Behavior: "a.b_c", Child: sup.Key{Supervisor: "my-pool", Child: "w1"}, Incarnation: sup.IncarnationOf(5)}
	for _, header := range []string{
		`goroutine 7 [running] {supnode.behavior: a.b_c, supnode.child: "my-pool/w1", supnode.incarnation: 5}:`,
		`goroutine 7 [running] {empty: , supnode.behavior: a.b_c, supnode.child: "my-pool/w1", supnode.incarnation: 5, "user-key": "\", supnode.behavior: x"}:`,
		// Release 0.12 has left this in crash.txt.
		`goroutine 7 [running labels:{"supnode.behavior": "a.b_c", "supnode.child": "my-pool/w1", "supnode.incarnation": "5"}]:`,
	} {
		if diff := cmp.Diff(want, parse("panic: boom\n\n"+header+"\n")); diff != "" {
			t.Errorf("%s\n%s", header, diff)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("panic: boom\n\ngoroutine 34 [running] {supnode.behavior: b, supnode.child: \"pool/w-1\"}:\n")
	f.Add("SIGQUIT: quit\n\ngoroutine 1 [running]:\n")
	f.Add(`{"why":"out of memory","memory":true}`)
	f.Fuzz(func(t *testing.T, text string) {
		if x := parse(text); x != nil && strings.Contains(x.Why, "\n") && !strings.HasPrefix(text, "{") {
			t.Errorf("%q", x.Why)
		}
	})
}
