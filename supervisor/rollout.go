package supervisor

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// Limits on ChildSpec.After and Update.MinHealthyTime.
const (
	maxAfter          = 64
	MaxMinHealthyTime = Duration(24 * time.Hour)
)

// Update controls the pace at which rollouts, drains and rebalancing replace a set's replicas.
type Update struct {
	MaxParallel    *int     `json:"max_parallel,omitempty" doc:"Maximum number of replicas replaced at the same time. Default: a quarter of count, from 1 to 256." cbor:"1,keyasint,omitempty"`
	MinHealthyTime Duration `json:"min_healthy_time,omitempty" doc:"Time that a replica must have been ready before it counts as available. Default: 0s." cbor:"2,keyasint,omitempty"`

	Monitor *Duration `json:"monitor,omitempty" doc:"Time for which each replaced child must run before the rollout succeeds. Only the last old copy waits for it. Default: 10s with a route or published port, and otherwise 0s." cbor:"660,keyasint,omitempty" since:"6"`
}

// Parallel returns the effective max_parallel for a set of the given size. u may be nil.
func (u *Update) Parallel(count int) int {
	if u == nil || u.MaxParallel == nil {
		return AtOnce(count)
	}
	return *u.MaxParallel
}

// Healthy returns the effective min_healthy_time. u may be nil.
func (u *Update) Healthy() Duration {
	if u == nil {
		return 0
	}
	return u.MinHealthyTime
}

// RolloutKind identifies the request that began a rollout.
type RolloutKind string

// The kinds of rollouts.
const (
	RolloutApply   RolloutKind = "apply"
	RolloutRestart RolloutKind = "restart"
)

// RolloutStatus is the state of a rollout.
type RolloutStatus string

// The states of a rollout.
const (
	RolloutRunning   RolloutStatus = "running"
	RolloutSucceeded RolloutStatus = "succeeded"
	RolloutFailed    RolloutStatus = "failed"
	RolloutCancelled RolloutStatus = "cancelled"
)

// RolloutInfo describes a supervisor's current or most recent rollout.
type RolloutInfo struct {
	ID        uint64        `json:"id" doc:"Index of the log entry that began the rollout."`
	Kind      RolloutKind   `json:"kind" enum:"apply,restart" doc:"Request that began the rollout."`
	Status    RolloutStatus `json:"status" enum:"running,succeeded,failed,cancelled" doc:"State of the rollout."`
	Set       ChildID       `json:"set,omitempty" doc:"Replica set to which a restart is limited."`
	Total     int           `json:"total" doc:"Number of children to replace, add or remove, including those of sub-supervisors."`
	Done      int           `json:"done" doc:"Number of those children that are finished."`
	Skipped   int           `json:"skipped,omitempty" doc:"Number of those children that a restart skipped because they had stopped or no node was eligible."`
	Current   []ChildID     `json:"current,omitempty" doc:"Children being replaced now; at most 16."`
	Waiting   string        `json:"waiting,omitempty" output:"none" doc:"Reason that the rollout cannot continue now." since:"4"`
	Failed    ChildID       `json:"failed_child,omitempty" doc:"Child that caused the rollout to fail."`
	Code      Code          `json:"code,omitempty" doc:"Error code with which the rollout failed."`
	StartedAt time.Time     `json:"started_at" doc:"Time at which the rollout began."`
	EndedAt   *time.Time    `json:"ended_at,omitempty" doc:"Time at which the rollout ended."`

	Monitoring bool `json:"monitoring,omitempty" doc:"The children are replaced, and have yet to run for update.monitor." since:"6"`
}

// ManifestID returns the ID under which a manifest lists the child: its set's ID, or its own.
func (c *ChildSpec) ManifestID() ChildID { return cmp.Or(c.ReplicaOf, c.ID) }

// rollout validates the fields of one child that affect rollouts.
func (v *validator) rollout(at string, c ChildSpec) {
	if n := c.Update.Parallel(0); n < 1 || n > MaxCount {
		v.add(at+"update.max_parallel", "%d is not between 1 and %d", n, MaxCount)
	}
	if d := c.Update.Healthy(); d < 0 || d > MaxMinHealthyTime {
		v.add(at+"update.min_healthy_time", "%s is not between 0s and %s", d, MaxMinHealthyTime)
	}
	if u := c.Update; u != nil && u.Monitor != nil && (*u.Monitor < 0 || *u.Monitor > MaxMinHealthyTime) {
		v.add(at+"update.monitor", "%s is not between 0s and %s", *u.Monitor, MaxMinHealthyTime)
	}
	if len(c.After) > maxAfter {
		v.add(at+"after", "%d dependencies exceed the limit of %d", len(c.After), maxAfter)
	}
	if i := slices.Index(c.After, c.ManifestID()); i >= 0 && c.ID != "" {
		v.add(fmt.Sprintf("%safter[%d]", at, i),
			"%q cannot start after itself; give the child another id or remove the dependency", c.After[i])
	}
	if n := c.MaxRetries; n != nil && (*n < 0 || c.Restart != Transient || c.Backoff == nil || c.Schedule != nil) {
		v.add(at+"max_retries", "must not be negative, and requires restart: transient, a backoff and no schedule")
	}
	if c.Restart != Transient && c.IsJob() {
		v.add(at+"restart", "a job (ready.exit) requires restart: transient")
	}
}

// dependencies validates update, max_retries and after against the supervisor's strategy and child order.
func (v *validator) dependencies(at string, s Spec) {
	unsupported := func(at string, c *ChildSpec) {
		if c.Update != nil {
			v.add(at+"update", "update requires strategy one_for_one; this supervisor is %s", s.Strategy)
		}
		if c.MaxRetries != nil {
			v.add(at+"max_retries", "max_retries requires strategy one_for_one; this supervisor is %s", s.Strategy)
		}
		if len(c.After) > 0 {
			v.add(at+"after", "after requires strategy one_for_one; this supervisor is %s", s.Strategy)
		}
	}
	if t := s.ChildTemplate; t != nil {
		unsupported(at+"child_template.", t)
		if len(t.Publish) > 0 {
			v.add(at+"child_template.publish", "a template cannot publish a port; use a child with a count")
		}
		if t.Route != nil {
			v.add(at+"child_template.route", "a template cannot have a route; use a child with a count")
		}
		v.labels(at+"child_template.", *t)
		if t.Port != 0 {
			v.add(at+"child_template.port", "a template cannot have a port, because all its children would share it")
		}
	}
	earlier := make(map[ChildID]*ChildSpec, len(s.Children))
	for i := range s.EmptySets {
		earlier[s.EmptySets[i].Spec.ID] = &s.EmptySets[i].Spec
	}
	for i := range s.Children {
		c := &s.Children[i]
		if c.Update != nil || c.MaxRetries != nil || len(c.After) > 0 {
			in := fmt.Sprintf("%schildren[%d].", at, i)
			if s.Strategy != "" && s.Strategy != OneForOne {
				unsupported(in, c)
			} else {
				v.after(in, c, earlier)
			}
		}
		earlier[c.ManifestID()] = c
	}
}

func (v *validator) after(at string, c *ChildSpec, earlier map[ChildID]*ChildSpec) {
	for i, id := range c.After {
		switch dep, in := earlier[id], fmt.Sprintf("%safter[%d]", at, i); {
		case id == c.ManifestID(): // reported by rollout
		case dep == nil:
			v.add(in, "%q is not an earlier child of this supervisor; list dependencies before the children that need them", id)
		case dep.PerNode:
			v.add(in, "%q has per_node and cannot be a dependency", id)
		case dep.Schedule != nil:
			v.add(in, "%q is scheduled and cannot be a dependency", id)
		case dep.Restart == Temporary:
			v.add(in, "%q is temporary and is removed when it exits; make it transient or permanent", id)
		}
	}
}
