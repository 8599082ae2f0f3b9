package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/actor/entity"
	"github.com/supnode/supnode/admin"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
)

const (
	serverFlag = "server"
	// leaseTTL is long, so that a saturated machine moves no key.
	leaseTTL = 20 * time.Second
	// patience bounds a start, and the last calls of a load.
	patience = 2 * time.Minute
)

var add = actor.DefineCall[int, int]("add")

var counters = func() *entity.Kind[int] {
	k := entity.New[int]("counters")
	k.IdleTimeout = 0
	k.OnCall(add, func(tx *entity.Tx[int], by int) (int, error) {
		tx.State += by
		return tx.State, nil
	})
	return k
}()

type serverConfig struct {
	Self       node.Server
	Servers    []node.Server
	Dir, Admin string
}

// serve runs a server. It writes a result with the leader when it is ready, and then answers the loads on stdin.
// An empty load starts its profile.
func serve(ctx context.Context, config string) error {
	var c serverConfig
	if err := json.Unmarshal([]byte(config), &c); err != nil {
		return err
	}
	behaviors := actor.NewRegistry()
	behaviors.Register(counters)
	n, err := node.Start(ctx, node.Config{
		Name: c.Self.Name, DataDir: c.Dir, Servers: c.Servers, RPC: node.RPCConfig{Listen: c.Self.Addr},
		Behaviors: behaviors, LeaseTTL: leaseTTL,
	})
	if err != nil {
		return err
	}
	defer n.Close()
	handler, err := admin.New(n, admin.Options{})
	if err != nil {
		return err
	}
	api, err := admin.Listen(c.Admin, "", "", nil)
	if err != nil {
		return err
	}
	api.Handle(handler)
	go api.Serve() // it ends with the process
	if err := n.WaitReady(ctx, len(c.Servers)); err != nil {
		return err
	}
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for r := (result{Leader: string(n.Leader())}); ; {
		var l load
		if err := errors.Join(out.Encode(r), in.Decode(&l)); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if l == (load{}) {
			r.Error = errorText(startProfile(string(c.Self.Name)))
			continue
		}
		r = increment(ctx, n, l)
	}
}

func keyText(i int) string { return fmt.Sprint("k", i) }

// increment runs a load through a node or a client.
func increment(ctx context.Context, from supervisor.Cluster, l load) result {
	ctx, cancel := context.WithTimeout(ctx, l.Lasts+patience)
	defer cancel()
	keys := make([]actor.Ref, l.Keys)
	for i := range keys {
		keys[i] = counters.Ref(from, keyText(l.First+i))
	}
	var done atomic.Int64
	var callers sync.WaitGroup
	errs, began := make([]error, l.Callers), time.Now()
	for caller := range l.Callers {
		callers.Go(func() {
			for i := caller; errs[caller] == nil && time.Since(began) < l.Lasts; i += l.Callers {
				_, errs[caller] = add.Call(ctx, keys[i%l.Keys], 1)
				done.Add(1)
			}
		})
	}
	callers.Wait()
	return result{Increments: int(done.Load()), Took: time.Since(began), Error: errorText(cmp.Or(errs...))}
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
