// Command etcdclient increments counters in the etcd cluster whose addresses are its arguments. It writes an empty result
// when it has found the leader, and then answers the loads on stdin. See package entities.
package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// patience bounds the election, and the last requests of a load.
const patience = 2 * time.Minute

type load struct {
	First, Keys, Callers int
	Lasts                time.Duration
}

type result struct {
	Increments int
	Took       time.Duration
	Error      string
}

// A counter is the last value that this process has seen of a key.
type counter struct {
	mu              sync.Mutex // held during a swap
	key             string
	value, revision int64
}

func main() {
	c, err := connectToLeader(os.Args[1:])
	if err != nil {
		log.Fatal(err)
	}
	counters := map[int]*counter{}
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for r := (result{}); ; {
		var l load
		if out.Encode(r) != nil || in.Decode(&l) != nil {
			return
		}
		var keys []*counter
		for i := l.First; i < l.First+l.Keys; i++ {
			counters[i] = cmp.Or(counters[i], &counter{key: fmt.Sprint("k", i)})
			keys = append(keys, counters[i])
		}
		r = run(c, keys, l)
	}
}

func connectToLeader(addrs []string) (*etcd.Client, error) {
	c, err := etcd.New(etcd.Config{Endpoints: addrs, Logger: zap.NewNop()})
	if err != nil {
		return nil, err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		for _, addr := range addrs {
			if s, err := c.Status(ctx, addr); err == nil && s.Leader == s.Header.MemberId {
				return etcd.New(etcd.Config{Endpoints: []string{addr}})
			}
		}
	}
	return nil, fmt.Errorf("etcd has elected no leader within %s", patience)
}

func run(c *etcd.Client, keys []*counter, l load) result {
	ctx, cancel := context.WithTimeout(context.Background(), l.Lasts+patience)
	defer cancel()
	var done atomic.Int64
	var callers sync.WaitGroup
	errs, began := make([]error, l.Callers), time.Now()
	for caller := range l.Callers {
		callers.Go(func() {
			for i := caller; errs[caller] == nil && time.Since(began) < l.Lasts; i += l.Callers {
				errs[caller] = keys[i%l.Keys].increment(ctx, c)
				done.Add(1)
			}
		})
	}
	callers.Wait()
	r := result{Increments: int(done.Load()), Took: time.Since(began)}
	if err := cmp.Or(errs...); err != nil {
		r.Error = "etcd: " + err.Error()
	}
	return r
}

// increment fails if the key has changed, because this process is its only writer.
func (n *counter) increment(ctx context.Context, c *etcd.Client) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	swap, err := c.Txn(ctx).If(etcd.Compare(etcd.ModRevision(n.key), "=", n.revision)).
		Then(etcd.OpPut(n.key, strconv.FormatInt(n.value+1, 10))).Commit()
	if err != nil {
		return err
	}
	if !swap.Succeeded {
		return fmt.Errorf("the key %s has changed since revision %d", n.key, n.revision)
	}
	n.value, n.revision = n.value+1, swap.Header.Revision
	return nil
}
