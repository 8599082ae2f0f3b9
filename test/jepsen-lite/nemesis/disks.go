package nemesis

import (
	"context"
	"errors"

	"github.com/supnode/supnode/test/jepsen-lite/cluster"
)

// diskFaults stall the servers' disks, which by itself must stop no child.
func diskFaults(the, other targetPicker) []Fault {
	isolate := func(w targetPicker) Fault { return partition("isolate", "partition %s", w, (*isolation).both) }
	leaseExpiry := Fault{Links: true, Calm: true, Hit: func(ctx context.Context, s *Target) (Injection, error) {
		return Injection{Heal: func(context.Context) error { return nil }}, cluster.Pause(ctx, 2*s.Cluster.Timing.TTL)
	}}
	return []Fault{
		stalled("stall-disks", "stall all disks for two leases", everyone, leaseExpiry),
		stalled("stall-disk-leader", "stall the leader's disk for two leases", the.only, leaseExpiry),
		stalled("stall-disk-follower", "stall a follower's disk for two leases", other.only, leaseExpiry),
		stalled("stall-disk-isolate-leader", "stall the leader's disk and partition it", the.only, isolate(the)),
		stalled("stall-disks-isolate-follower", "stall all disks and partition a follower past its lease", everyone, isolate(other)),
	}
}

func everyone(_ context.Context, s *Target) ([]string, error) { return s.Cluster.Names(), nil }

func (w targetPicker) only(ctx context.Context, s *Target) ([]string, error) {
	name, err := w.choose(ctx, s)
	return []string{name}, err
}

// stalled injects f while the chosen disks are stalled. A failover needs a majority of disks, so a
// stall of all disks ends once the victim's lease has expired.
func stalled(name, about string, choose func(context.Context, *Target) ([]string, error), f Fault) Fault {
	hit := f.Hit
	f.Name, f.About, f.Disks = name, about, true
	f.Hit = func(ctx context.Context, s *Target) (Injection, error) {
		names, err := choose(ctx, s)
		if err != nil {
			return Injection{}, err
		}
		resume := func() error { return s.Cluster.ResumeDisks(names...) }
		if err := s.Cluster.StallDisks(names...); err != nil {
			return Injection{}, errors.Join(err, resume())
		}
		w, err := hit(ctx, s)
		if err != nil {
			return w, errors.Join(err, resume())
		}
		if f.Takeover && len(names) > 1 {
			w.Worked = s.Cluster.Timing.Stopped()
			return w, errors.Join(cluster.Pause(ctx, w.Worked), resume())
		}
		heal := w.Heal
		w.Heal = func(ctx context.Context) error { return errors.Join(heal(ctx), resume()) }
		return w, nil
	}
	return f
}
