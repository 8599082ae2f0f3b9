package nemesis

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/history"
)

// The number of servers before and after growing.
const (
	few  = 3
	many = 5
)

// replace kills a server, wipes its disk and replaces it.
func replace() Fault {
	f := Fault{Name: "replace", About: "wipe the disk of %s and replace it", Takeover: true, Work: 2 * time.Second}
	return one(f, targetPicker{"", "a server", anyone}, func(_ context.Context, s *Target, n string) (func(context.Context) error, error) {
		return func(ctx context.Context) error { return s.Cluster.Replace(ctx, n) }, s.Cluster.Node(n).Kill()
	})
}

// grow adds two servers without disturbing any child.
func grow() Fault {
	return Fault{Name: "grow", About: "grow from three servers to five", Calm: true, Servers: few, Work: 4 * time.Second, Hit: func(ctx context.Context, s *Target) (Injection, error) {
		return Injection{Heal: nothing}, s.Resize(ctx, many)
	}}
}

// shrink demotes and removes two servers, possibly including the leader.
func shrink() Fault {
	return Fault{Name: "shrink", About: "shrink from five servers to three", Takeover: true, Servers: many, Work: 8 * time.Second,
		Hit: func(ctx context.Context, s *Target) (Injection, error) {
			before, began := s.Cluster.Names(), time.Now()
			err := s.Resize(ctx, few)
			w := Injection{Heal: nothing, Worked: time.Since(began)}
			for _, n := range before {
				if !slices.Contains(s.Cluster.Names(), n) {
					w.Victims = append(w.Victims, n)
				}
			}
			return w, err
		}}
}

func nothing(context.Context) error { return nil }

// Resize adds or removes servers one at a time until the given number remain.
func (s *Target) Resize(ctx context.Context, servers int) error {
	for {
		names := s.Cluster.Names()
		var err error
		switch {
		case len(names) < servers:
			err = s.Cluster.Join(ctx, s.Cluster.Absent()[0])
		case len(names) > servers:
			err = s.Cluster.Leave(ctx, s.pick(names))
		default:
			return nil
		}
		if err != nil {
			return fmt.Errorf("from %d servers to %d: %w", len(names), servers, err)
		}
	}
}

// upgrade performs a rolling upgrade to this version and finalizes it.
func upgrade() Fault {
	return Fault{Name: "upgrade", About: "upgrade from the last release, one node at a time", Released: true, Work: 5 * time.Second,
		Hit: func(ctx context.Context, s *Target) (Injection, error) {
			w := Injection{Heal: nothing}
			names := s.Cluster.Names()
			s.Rand.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
			for _, name := range names {
				w.Victims = append(w.Victims, name)
				n := s.Cluster.Node(name)
				// If the node has exited before, the checker decides whether that is acceptable.
				if err := n.Leave(ctx); err != nil && !errors.Is(err, cluster.ErrNotRunning) {
					return w, err
				}
				n.Binary = s.Program
				if err := errors.Join(n.Start(), s.Cluster.Ready(ctx, name)); err != nil {
					return w, err
				}
			}
			client := s.Cluster.Client()
			defer client.Close()
			_, err := client.Do(ctx, http.MethodPost, "/v1/cluster/upgrade", nil, nil, nil, "")
			return w, err
		}}
}

// held is how long a recovered cluster delays starts: W for the maximum lease of one minute.
var held = history.Timing{TTL: time.Minute}.Wait()

// recovery kills all nodes, recovers from a lagging server's disk and rejoins the others.
func recovery() Fault {
	return Fault{Name: "recover", About: "lose the majority and recover from one disk (90 s)", Work: held + 5*time.Second, Held: held,
		Hit: func(ctx context.Context, s *Target) (Injection, error) {
			all := s.Cluster.Names()
			left := s.pick(all)
			lost := s.Cluster.Others(left)
			w := Injection{Victims: all, Heal: func(ctx context.Context) error {
				r, err := s.Cluster.Recover(ctx, left)
				if err != nil {
					return err
				}
				s.Lost(r)
				if err := s.Cluster.Node(left).Start(); err != nil {
					return err
				}
				err = cluster.Until(ctx, left+" to lead alone", func(ctx context.Context) error {
					is, err := s.Cluster.Node(left).Status(ctx)
					if err == nil && is.Role != "leader" {
						err = fmt.Errorf("its role is %s", is.Role)
					}
					return err
				})
				if err != nil {
					return err
				}
				for _, n := range lost {
					if err := s.Cluster.Replace(ctx, n); err != nil {
						return err
					}
				}
				return nil
			}}
			// Later writes do not reach the surviving disk.
			if err := s.Cluster.Node(left).Pause(); err != nil {
				return w, err
			}
			err := cluster.Pause(ctx, s.Cluster.Timing.TTL+s.upTo(s.Cluster.Timing.TTL))
			for _, n := range append(lost, left) {
				err = errors.Join(err, s.Cluster.Node(n).Kill())
			}
			return w, err
		}}
}
