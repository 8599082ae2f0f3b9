package sim

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// rolloutPlan adds services to a history: a replica set that depends on a migration job, and an
// operator who deploys, scales, restarts and cancels.
type rolloutPlan struct {
	Services int
	Static   bool // each service is deployed once, so only moves disrupt it
	// Budget checks S51. It must be off with faults that are exempt: leave deadlines and restores.
	Budget bool
	// LoseLeader elects another leader after every entry that advances a rollout or a move.
	LoseLeader bool
	// Pair adds a set of two that is changed while the host of one is cut off (S52).
	Pair bool
	// Zone adds a set whose hosts are all cut off, and return together (S59a).
	Zone bool
	// Projects adds Compose projects whose first start needs a correction (S12a). No lease may expire.
	Projects bool
}

// coreReplicas is the smallest count. Replicas beyond it may be scaled down, which is exempt from S51.
const coreReplicas = 4

// service tracks the processes of one replica set, independently of the turns in the state.
type service struct {
	w         *World
	name      sup.Name
	nested    bool // the children are in the sub-supervisor "tier"
	update    sup.Update
	version   int
	migrated  map[string]bool // by version
	disrupted map[sup.Key]bool
}

// The second argument of a service's child tells how its version behaves.
const (
	versionGood       = `"good"`
	versionNeverReady = `"never ready"`
	versionCrashes    = `"crashes"`
	versionJob        = `"job"`
)

func (w *World) beginRollouts() {
	if w.plan.Bulk.Sets > 0 {
		w.after(2*second, tagClient, w.operateBulk)
	}
	if w.plan.PerNode {
		w.after(second, tagClient, w.operatePerNode)
	}
	if w.plan.Rollouts.Projects {
		w.after(2*second, tagClient, w.operateProject)
		w.after(2*second, tagClient, w.operateSite)
	}
	if w.plan.Rollouts.Pair {
		w.after(second, tagClient, w.operatePair)
	}
	if w.plan.Rollouts.Zone {
		w.after(second, tagClient, w.operateZone)
	}
	for i := range w.plan.Rollouts.Services {
		s := &service{
			w: w, name: sup.Name(fmt.Sprint("service", i)), nested: w.percent(30),
			update:   sup.Update{MaxParallel: new(1 + i%2), MinHealthyTime: sup.Duration(w.upTo(200 * millisecond))},
			migrated: map[string]bool{}, disrupted: map[sup.Key]bool{},
		}
		w.services = append(w.services, s)
		w.after(second, tagClient, s.operate)
		w.every(5*millisecond, tagWatch, s.observe)
	}
}

func (s *service) supervisor() sup.Name {
	if s.nested {
		return s.name.Sub("tier")
	}
	return s.name
}

func (w *World) serviceOf(l *life) *service {
	for _, s := range w.services {
		if s.supervisor() == l.key.Supervisor {
			return s
		}
	}
	return nil
}

// operate sends one request after another. I4 requires that each is answered.
func (s *service) operate() {
	w, static := s.w, s.w.plan.Rollouts.Static
	if w.calm {
		return
	}
	quality := versionGood
	if s.version > 0 && !static && w.percent(30) {
		quality = pick(w, []string{versionNeverReady, versionCrashes})
	}
	c := fsm.Command{ApplyManifest: &fsm.ApplyManifest{Spec: s.nextManifest(quality)}}
	if !static && w.percent(25) {
		c = fsm.Command{RollingRestart: &fsm.RollingRestart{Supervisor: s.name}}
	}
	if !static && w.percent(20) {
		cancel := fsm.Command{CancelRollout: &fsm.CancelRollout{Supervisor: s.name}}
		w.after(w.upTo(second), tagClient, func() { newRequest(w.people[0], cancel, func(fsm.Result, int64) {}).send() })
	}
	newRequest(w.people[0], c, func(r fsm.Result, _ int64) {
		if r.Problem == nil {
			w.stats.Rollouts++
		}
		if r.Problem != nil || !static {
			w.after(w.upTo(500*millisecond), tagClient, s.operate)
		}
	}).send()
}

func (s *service) nextManifest(quality string) sup.Spec {
	s.version++
	child := func(id sup.ChildID, command, kind string) sup.ChildSpec {
		return sup.ChildSpec{
			ID: id, Behavior: behaviorCommand, ShutdownTimeout: new(sup.Duration(200 * millisecond)),
			Args: []json.RawMessage{[]byte(command), []byte(kind), arg(s.version)},
		}
	}
	job := child("migrate", `{"command":"/migrate","ready":{"exit":true}}`, versionJob)
	job.Restart = sup.Transient
	web := child("web", `{"command":"/web"}`, quality)
	web.Count, web.After, web.Update = new(coreReplicas+s.w.rng.IntN(3)), []sup.ChildID{job.ID}, &s.update
	web.Backoff = &sup.Backoff{Initial: sup.Duration(50 * millisecond), Max: sup.Duration(second)}
	spec := sup.Spec{Intensity: &sup.Intensity{MaxRestarts: 10_000}, Children: []sup.ChildSpec{job, web}}
	if s.nested {
		spec.Children = []sup.ChildSpec{{ID: "tier", Supervisor: new(spec)}}
	}
	spec.Name, spec.Selector = s.name, sup.SpreadReplicas
	spec, err := spec.Prepared()
	if err != nil {
		panic(err)
	}
	return spec
}

// observe notes which processes the cluster knows to be running, and which replicas have no node.
func (s *service) observe() bool {
	if len(s.w.raft.reps) == 0 {
		return true
	}
	st := s.w.raft.newest()
	for i := 1; i <= coreReplicas; i++ {
		key := sup.Key{Supervisor: s.supervisor(), Child: sup.ChildID(fmt.Sprint("web.", i))}
		c := st.Child(key)
		if c == nil || c.PendingReason != "" {
			delete(s.disrupted, key)
			continue
		}
		for _, l := range s.w.ledger.fact(key).live {
			l.serving = l.serving || c.Phase == fsm.Running && c.Inc == l.inc && st.Supervisor(s.name).Status == sup.StatusRunning
		}
	}
	return !s.w.calm && s.w.plan.Rollouts.Budget
}

// initService runs when a process would become ready. It reports whether the process exited instead.
func (w *World) initService(l *life) bool {
	s := w.serviceOf(l)
	if s == nil {
		return false
	}
	switch kind, version := string(l.args[1]), string(l.args[2]); {
	case kind == versionJob:
		s.migrated[version] = true
		l.kill(millisecond, sup.ExitNormal) // like the guardian, report the start and then the exit
	case !s.migrated[version]:
		w.fail("S57", "%s runs version %s before its migration has finished", l.key, version)
	case kind == versionNeverReady && !w.calm:
		l.end(sup.ExitError)
	case kind == versionCrashes && !w.calm:
		l.kill(w.upTo(400*millisecond), sup.ExitError)
	}
	// Half of min_healthy_time allows for clock drift and for the granularity of cluster time.
	w.after(int64(s.update.MinHealthyTime)/2, tagWatch, func() {
		if !l.planned {
			delete(s.disrupted, l.key)
		}
	})
	return l.dead
}

// checkBudget runs when a process receives a stop order.
func (w *World) checkBudget(l *life) {
	l.planned = true
	s := w.serviceOf(l)
	if s == nil || !l.serving || w.calm {
		return
	}
	w.stats.Turns++
	if s.disrupted[l.key] = true; len(s.disrupted) > *s.update.MaxParallel {
		w.fail("S51", "stopping %s disrupts %v, but max_parallel is %d", l.key, s.disrupted, *s.update.MaxParallel)
	}
}

// excuseFailure ends a planned disruption if the successor fails.
func (w *World) excuseFailure(l *life) {
	if s := w.serviceOf(l); s != nil && !l.planned {
		delete(s.disrupted, l.key)
	}
}

// losesLeaderAt reports whether the plan changes the leader after the encoded entry.
func (w *World) losesLeaderAt(data []byte) bool {
	if !w.plan.Rollouts.LoseLeader {
		return false
	}
	e, err := fsm.Decode(data)
	return err == nil && (len(e.Placements) > 0 || slices.ContainsFunc(e.Commands, func(c fsm.Command) bool {
		return c.Report != nil || c.Move != nil || c.CancelRollout != nil
	}))
}

// RolloutMutants each make the state machine ignore one rule of rollouts.
var RolloutMutants = []string{"max_parallel_ignored", "min_healthy_time_ignored", "after_ignored", "last_replica_ignored", "compose_ignored"}

func mutateRollouts(name string, e fsm.Entry) {
	for _, c := range e.Commands {
		if c.ApplyManifest == nil {
			continue
		}
		c.ApplyManifest.Force = name == "last_replica_ignored"
		if name == "compose_ignored" {
			c.ApplyManifest.Spec.Compose = false
		}
		for i := range c.ApplyManifest.Spec.Children {
			switch child := &c.ApplyManifest.Spec.Children[i]; {
			case child.Update == nil:
			case name == "max_parallel_ignored":
				child.Update.MaxParallel = new(coreReplicas)
			case name == "min_healthy_time_ignored":
				child.Update.MinHealthyTime = 0
			case name == "after_ignored":
				child.After = nil
			}
		}
	}
}
