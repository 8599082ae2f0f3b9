// Command protoactor measures protoactor-go for the messaging rows. For each kind of traffic named on stdin, it
// prints the nanoseconds per message. It is a separate module so that supnode does not depend on it.
package main

import (
	"bufio"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/remote"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

const (
	span        = 100 * time.Millisecond // of each measurement
	callTimeout = 10 * time.Second
	many        = 64
	// maxInFlight limits casts, because the mailboxes are unbounded.
	maxInFlight = 100_000
)

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "protoactor:", err)
		os.Exit(1)
	}
}

func run() error {
	slog.SetDefault(slog.New(slog.DiscardHandler))
	system := actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.Default() }))
	r := remote.NewRemote(system, remote.Configure("127.0.0.1", 0))
	r.Start()
	defer r.Shutdown(false)
	var near []*actor.PID
	for i := range many {
		pid, err := system.Root.SpawnNamed(actor.PropsFromProducer(func() actor.Actor { return &counter{} }), name(i))
		if err != nil {
			return err
		}
		near = append(near, pid)
	}
	if len(os.Args) > 1 { // the remote node prints its address and runs until stdin is closed
		fmt.Println(system.Address())
		_, _ = os.Stdin.Read(make([]byte, 1))
		return nil
	}
	other := exec.Command(os.Args[0], "serve")
	in, err := other.StdinPipe()
	if err != nil {
		return err
	}
	out, err := other.StdoutPipe()
	if err != nil {
		return err
	}
	if err := other.Start(); err != nil {
		return err
	}
	defer other.Wait()
	defer in.Close()
	addr, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		return err
	}
	var far []*actor.PID
	for i := range many {
		far = append(far, actor.NewPID(strings.TrimSpace(addr), name(i)))
	}
	t := sender{system.Root}
	kinds := map[string]struct {
		to  []*actor.PID
		say func([]*actor.PID) (time.Duration, error)
	}{
		"cast": {near[:1], t.casts}, "casts": {near[:8], t.casts}, "call": {near[:1], t.calls},
		"far call": {far[:1], t.calls}, "far calls": {far, t.calls}, "far cast": {far[:1], t.casts},
	}
	for asked := bufio.NewScanner(os.Stdin); asked.Scan(); {
		kind, known := kinds[asked.Text()]
		if !known {
			return fmt.Errorf("%q is no kind of message", asked.Text())
		}
		each, err := kind.say(kind.to)
		if err != nil {
			return err
		}
		fmt.Println(each.Nanoseconds())
	}
	return nil
}

func name(i int) string { return fmt.Sprintf("counter%d", i) }

// counter counts casts and answers calls with the count.
type counter struct{ n int64 }

func (c *counter) Receive(ctx actor.Context) {
	switch ctx.Message().(type) {
	case *wrapperspb.Int32Value:
		c.n++
	case *wrapperspb.Int64Value:
		ctx.Respond(wrapperspb.Int64(c.n))
	}
}

type sender struct{ root *actor.RootContext }

func (t sender) ask(to *actor.PID) (int64, error) {
	v, err := t.root.RequestFuture(to, wrapperspb.Int64(1), callTimeout).Result()
	if err != nil {
		return 0, err
	}
	return v.(*wrapperspb.Int64Value).Value, nil
}

// calls has one caller for each actor.
func (t sender) calls(to []*actor.PID) (time.Duration, error) {
	return t.each(to, func(pid *actor.PID, until time.Time) (n int64, err error) {
		for ; err == nil && time.Now().Before(until); n++ {
			_, err = t.ask(pid)
		}
		return n, err
	})
}

// casts has one sender for each actor. The time ends when all are handled.
func (t sender) casts(to []*actor.PID) (time.Duration, error) {
	return t.each(to, func(pid *actor.PID, until time.Time) (n int64, err error) {
		first, err := t.ask(pid)
		for handled := int64(0); err == nil; {
			if time.Now().Before(until) && n-handled < maxInFlight {
				for range 1024 {
					t.root.Send(pid, wrapperspb.Int32(1))
				}
				n += 1024
				continue
			}
			if handled, err = t.ask(pid); err != nil {
				return n, err
			}
			if handled -= first; handled >= n && !time.Now().Before(until) {
				return n, nil
			}
			runtime.Gosched()
		}
		return n, err
	})
}

func (t sender) each(to []*actor.PID, f func(*actor.PID, time.Time) (int64, error)) (time.Duration, error) {
	var all sync.WaitGroup
	var n atomic.Int64
	errs := make([]error, len(to))
	for _, pid := range to {
		if _, err := t.ask(pid); err != nil { // warm up
			return 0, err
		}
	}
	began := time.Now()
	for i, pid := range to {
		all.Go(func() {
			k, err := f(pid, began.Add(span))
			n.Add(k)
			errs[i] = err
		})
	}
	all.Wait()
	for _, err := range errs {
		if err != nil {
			return 0, err
		}
	}
	return time.Since(began) / time.Duration(n.Load()), nil
}
