package actors

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/actor"
)

// Keep has each child of a pool keep a checkpoint of so many bytes, again and again.
type Keep struct {
	Pool
	Bytes int
	Every time.Duration
}

// turn is what one child is told.
type turn struct {
	Bytes       int
	First, Next time.Duration
}

var keep = actor.DefineCast[turn]("bench.keep")

func keeps(t *actor.Typed[*place]) {
	actor.OnCast(t, keep, func(c *actor.Context, p *place, n turn) error {
		if n.First > 0 {
			c.After(n.First, keep.With(turn{Bytes: n.Bytes, Next: n.Next}))
			return nil
		}
		c.After(n.Next, keep.With(n))
		err := c.Checkpoint(strings.Repeat("x", n.Bytes-2)) // and quotes
		if err == nil {
			atomic.AddInt64(&p.kept, 1)
		}
		return err
	})
}

// keep tells the children, so that they take turns.
func (p *process) keep(ctx context.Context, k *Keep) error {
	for i := range k.N {
		t := turn{Bytes: k.Bytes, First: time.Duration(i+1) * k.Every / time.Duration(k.N), Next: k.Every}
		if err := keep.Cast(ctx, p.node.Ref(k.Name, childID(i)), t); err != nil {
			return fmt.Errorf("%s: %w", childID(i), err)
		}
	}
	return nil
}

// Keep has the children of a pool keep checkpoints from now on.
func (c *Cluster) Keep(ctx context.Context, i int, k Keep) error {
	_, err := c.ask(ctx, i, request{Keep: &k})
	return err
}

// Kept is how many checkpoints the children of a pool have made.
func (c *Cluster) Kept(p Pool) (n int) {
	for i := range p.N {
		n += int(atomic.LoadInt64(&c.board.places[p.First+i].kept))
	}
	return n
}

// CPU is the time that node i has used.
func (c *Cluster) CPU(i int) (time.Duration, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", c.running[i].Cmd.Process.Pid))
	if err != nil {
		return 0, err
	}
	f := strings.Fields(string(text[strings.LastIndexByte(string(text), ')')+1:])) // from the third field on
	user, err1 := strconv.Atoi(f[11])
	system, err2 := strconv.Atoi(f[12])
	if err1 != nil || err2 != nil {
		return 0, fmt.Errorf("what is %q?", text)
	}
	return time.Duration(user+system) * (time.Second / 100), nil // USER_HZ
}
