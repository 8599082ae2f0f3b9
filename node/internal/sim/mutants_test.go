package sim

import (
	"cmp"
	"flag"
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/test/machine"
)

var (
	onlyMutants = flag.Bool("mutants-only", false, "TestMutantsDie without its baseline")
	mutantRate  = flag.Bool("rate", false, "run TestMutantRate")
	baseline    = flag.Bool("baseline", false, "run TestTuned without the mutation")
)

// Fault intervals, in the order of their kinds.
type every map[faultKind]int64

// rough returns a plan with a few frequent kinds of faults.
func rough(e every, more func(*Plan)) func(*Plan) {
	return func(p *Plan) {
		*p = Plan{Voters: 3, Clients: 4, Settings: p.Settings, Until: 8 * second, Delay: 2 * millisecond, Jitter: millisecond,
			Commit: 4 * millisecond, Lag: 20 * millisecond, Busy: 200 * microsecond, Belief: 100 * millisecond, Skew: true, GoShare: 50}
		p.Settings.LeaseTTL, p.Settings.HeartbeatInterval, p.Settings.FastFailover = second, 100*millisecond, "off"
		for k, d := range e {
			p.Every[k] = d * millisecond
		}
		if more != nil {
			more(p)
		}
	}
}

var safety = []string{"I1", "I2", "I3"}

// mutants lists each disabled rule (with any safeguard that masks it), the faults that expose it,
// its seed budget and the invariants that may detect it.
var mutants = []struct {
	name  string
	tune  func(*Plan)
	seeds int
	want  []string
}{
	// The agent.
	{"no_self_fence", rough(every{faultPartition: 1200}, func(p *Plan) { p.GoShare = 100 }), 30, safety},
	{"lease_from_answer", rough(every{faultOneWay: 500}, func(p *Plan) { p.Answers, p.Plain = 430*millisecond, 2 }), 150, safety},
	{"spawn_without_session_check", rough(every{faultPartition: 1500, faultKill: 1500}, func(p *Plan) { p.Stale = 20 }), 60, safety},
	{"spawn_without_incarnation_check", rough(every{faultBreak: 500}, func(p *Plan) { p.Stale = 10 }), 20, safety},
	{"stop_does_not_raise_mark", rough(every{faultPartition: 600}, func(p *Plan) {
		p.Stale, p.Long, p.Settings.LeaseTTL, p.Settings.HeartbeatInterval = 50, 1200*millisecond, 3*second, 500*millisecond
		p.Plain, p.Edge = 3, true
	}), 150, safety},
	{"register_before_stopped", rough(every{faultPartition: 1500}, func(p *Plan) { p.GoShare, p.Stubborn = 100, 50 }), 30, safety},
	{"fence_not_first_on_resume", rough(every{faultPause: 700}, func(p *Plan) { p.GoShare = 100 }), 60, safety},
	{"register_any_nonce", rough(every{faultPartition: 1200, faultKill: 800}, func(p *Plan) { p.Stale = 50 }), 150, safety},
	{"register_with_session", rough(every{faultBreak: 700, faultKill: 1500}, func(p *Plan) { p.Stale = 20 }), 60, safety},
	// The leader.
	{"answer_before_commit", rough(nil, nil), 5, safety},
	{"no_wait", rough(every{faultPartition: 1500, faultBreak: 700}, nil), 20, safety},
	{"grant_before_commit", rough(every{faultPartition: 1000}, func(p *Plan) { p.Belief, p.Clients = 4*second, 1 }), 300, safety},
	{"wait_one_short", rough(every{faultPartition: 1000}, func(p *Plan) { p.GoShare, p.Stubborn, p.Jitter = 100, 60, 80*millisecond }), 60, safety},
	{"wait_from_earlier_renewal", slowConfirmations, 60, safety},
	{"no_l3", rough(every{faultElect: 1000, faultPartition: 1500}, nil), 20, safety},
	{"no_l4", lateFirstGrants, 300, safety},
	{"grant_beside_before_commit", rough(every{faultPartition: 1000}, func(p *Plan) { p.Belief, p.Clients = 4*second, 1 }), 300, safety},
	{"grant_any_session+refusals_lost", lateFirstGrants, 300, append([]string{"I4"}, safety...)},
	{"proof_after_restore", rough(every{faultRestore: 2500, faultPartition: 1500}, func(p *Plan) { p.Plain = 2 }), 100, safety},
	{"smaller_wait", rough(every{faultSetTTL: 300, faultElect: 2000, faultPartition: 700}, func(p *Plan) { p.Plain, p.Edge, p.Long = 3, true, 1900*millisecond }), 300, safety},
	{"read_without_index", rough(every{faultElect: 700}, func(p *Plan) { p.Belief, p.Lag, p.Rules = 3*second, 500*millisecond, rules{Reads: 60} }), 40, []string{"R1"}},
	{"spawns_not_resent", rough(every{faultElect: 400, faultBreak: 400}, nil), 20, []string{"I4"}},
	{"leftovers_forgotten", rough(every{faultKill: 1500}, func(p *Plan) { p.Most = 1 }), 5, []string{"I4"}},
	// The fast path.
	{"term_omitted", rough(every{faultElect: 400}, func(p *Plan) { p.Belief = second }), 20, []string{"L4"}},
	{"ttl_change_keeps_fast_path", rough(every{faultSetTTL: 500}, nil), 10, []string{"F2"}},
	{"down_keeps_fast_path", rough(every{faultPartition: 1500}, func(p *Plan) { p.Long, p.Plain, p.Edge, p.Stale = 1500*millisecond, 3, true, 50 }), 40, []string{"L4"}},
	{"bump_keeps_fast_path", rough(every{faultRestore: 1500, faultPartition: 1500}, func(p *Plan) { p.Plain, p.Commit = 3, 200*millisecond }), 100, []string{"L4"}},
	{"fast_grants_not_counted", rough(nil, busyMachine), 5, []string{"L2"}},
	{"fast_path_waits_for_machine", rough(nil, busyMachine), 5, []string{"L8"}},
	// Confirmation rounds.
	{"round_without_majority", staleLeaders, 10, []string{"L1"}},
	{"round_ignores_terms", staleLeaders, 10, []string{"L1"}},
	{"round_ignores_own_term", staleLeaders, 60, []string{"L1"}},
	{"round_counts_earlier_answers", staleLeaders, 150, []string{"L1"}},
	{"term_saved_after_vote", staleLeaders, 60, []string{"L1"}},
	{"round_counts_nonvoters", rough(every{faultServers: 300, faultElect: 500, faultPartition: 700}, func(p *Plan) { p.Plain, p.Belief = 3, 3*second }), 300, []string{"L1"}},
	{"transfer_without_disks", frozenDisks, 5, []string{"L8"}},
	{"sole_server_suspends", fullSoleServer, 5, []string{"L8"}},
	{"read_before_apply", rough(nil, func(p *Plan) { p.Voters, p.Rules = 1, rules{Reads: 60} }), 60, []string{"R1"}},
	{"rounds_always_batched", silentAgents, 10, []string{"L8"}},
	{"no_ticks", rough(nil, nil), 5, []string{"L9"}},
	// Bulk starts.
	{"starts_not_paced", overloadedHosts, 2, []string{"L8"}},
	{"late_node_is_starved", lateGrants, 2, []string{"F3"}},
	// The core.
	{"own_clock", rough(nil, nil), 5, []string{"I9"}},
	{"exit_applied_twice", rough(every{faultBreak: 500}, func(p *Plan) { p.Stale, p.Crash = 20, 500*millisecond }), 40, safety},
	{"terminate_without_tombstone", rough(nil, nil), 5, safety},
	{"slot_guard_off", rough(nil, nil), 10, safety},
	{"register_any_replaced", rough(every{faultBreak: 700, faultKill: 1500}, func(p *Plan) { p.Stale = 20 }), 60, safety},
	{"report_any_incarnation", rough(every{faultBreak: 500}, func(p *Plan) { p.Stale, p.Crash = 20, 500*millisecond }), 40, safety},
	// Supervision.
	{"window_lost", rough(every{faultElect: 700}, func(p *Plan) { p.Rules, p.Crash = rules{Tight: 100}, 600*millisecond }), 40, []string{"I5"}},
	{"group_forgotten", rough(every{faultElect: 500}, func(p *Plan) { p.Rules, p.Crash = rules{Groups: 100}, 800*millisecond }), 40, []string{"I1", "I4", "I6"}},
	{"start_before_init", rough(nil, func(p *Plan) { p.Rules, p.Crash = rules{Groups: 100}, 800*millisecond }), 10, []string{"I6"}},
	{"stops_not_awaited", rough(nil, func(p *Plan) { p.Rules, p.Crash = rules{Groups: 100}, 800*millisecond }), 10, append([]string{"I6"}, safety...)},
	{"stops_at_once", rough(nil, func(p *Plan) { p.Rules = rules{Groups: 50} }), 20, []string{"I6"}},
	{"levels_at_once", rough(nil, func(p *Plan) { p.Rules = rules{Trees: 50} }), 40, []string{"I6", "S7"}},
	{"bounds_ignored", rough(nil, func(p *Plan) { p.Rules, p.Crash = rules{Bound: 80}, 800*millisecond }), 20, []string{"S28"}},
	{"tags_of_others", rough(nil, func(p *Plan) { p.Rules = rules{Bound: 80} }), 5, []string{"S28"}},
	{"suspects_trusted", withNodeCrasher, 20, []string{"S46"}},
	{"choice_ignored", rough(nil, func(p *Plan) { p.Rules = rules{Custom: 80} }), 5, []string{"S29"}},
	// on_disconnect: keep.
	{"lapse_frees_slot", withKeep(keepPartitions), 20, safety},
	{"lost_stopping_has_stopped", withKeep(keepPartitions), 20, safety},
	{"register_frees_slot", withKeep(keepPartitions), 20, safety},
	{"new_process_resumes", withCrashingKeep(every{faultReboot: 1000}), 60, safety},
	{"replace_without_release", withKeep(every{faultPartition: 2000, faultForget: 300}), 20, safety},
	{"lapse_clears_marks", withCrashingKeep(keepPartitions), 1000, safety},
	{"lapse_clears_reports", withCrashingKeep(keepPartitions), 40, []string{"I4"}},
	{"report_needs_session", withCrashingKeep(keepPartitions), 40, []string{"I4"}},
	{"local_restart", withCrashingKeep(keepPartitions), 20, safety},
	{"stop_not_fenced", withKeep(every{faultPause: 1500}), 20, safety},
	{"no_orphan_record", withKeep(keepPartitions), 40, safety},
	{"orphan_waits_for_running", withKeep(every{faultPartition: 1000}), 100, []string{"I4"}},
	{"bump_frees_slot", withKeep(every{faultPartition: 1000, faultRestore: 3000}), 100, safety},
	// Schedules.
	{"leader_clock_trusted", rough(every{faultElect: 700}, addSchedules(oneWrongClock)), 20, []string{"I12"}},
	{"cursor_follows_clock", rough(every{faultElect: 700}, addSchedules(allClocksJump)), 60, []string{"I12"}},
	{"schedule_ignores_local_time", rough(every{faultElect: 700}, addSchedules(allClocksJump)), 40, []string{"I12"}},
	{"restore_catches_up", rough(every{faultRestore: 4000}, addSchedules(oneWrongClock)), 40, []string{"I12"}},
	{"failed_start_is_free", rough(nil, func(p *Plan) { p.Clocks, p.InitFails = oneWrongClock, 20 }), 10, []string{"I12"}},
	{"undecodable_is_crash", addFunctions, 10, []string{"I5"}},
	{"schedule_never_expires", rough(nil, addSchedules(oneWrongClock)), 2, []string{"I4"}},
	// Durable messages.
	{"repeated_send_applied", rough(nil, addMessages), 3, []string{"I14"}},
	{"start_drops_keys", rough(nil, addTraderStops), 10, []string{"I14", "I4"}},
	{"stale_offer_handled", rough(nil, addMessages), 2, []string{"I14"}},
	{"messages_not_inherited", rough(every{faultElect: 700}, addMessages), 10, []string{"I4"}},
	// Alarms.
	{"alarms_not_inherited", rough(every{faultElect: 700}, addAlarms), 5, []string{"I4"}},
	{"wake_slot_never_freed", rough(nil, addAlarms), 2, []string{"I4"}},
	// Rollouts.
	{"move_without_turn", withMovingReplicas, 10, []string{"S51"}},
	{"stop_before_turn", withMovingReplicas, 60, []string{"S51"}},
	{"max_parallel_ignored", withRollouts(nil), 10, []string{"S51"}},
	{"min_healthy_time_ignored", withRollouts(nil), 10, []string{"S51"}},
	{"after_ignored", withRollouts(nil), 10, []string{"S57"}},
	{"compose_ignored", withProjects, 5, []string{"S12a", "I4"}},
	{"last_replica_ignored", withPair, 20, []string{"S52"}},
	{"unresponsive_ignored", withPair, 20, []string{"S52"}},
	{"members_expanded_once", withChangingHosts, 20, []string{"I4"}},
	// The servers.
	{"emptied_disk_votes", rough(every{faultDisk: 600, faultPartition: 700}, func(p *Plan) { p.Settings.FastFailover = "loopback" }), 60, []string{"I10"}},
	{"begins_again", rough(every{faultDisk: 600, faultPartition: 700}, nil), 60, []string{"I10"}},
	{"file_counts", rough(every{faultServers: 400, faultPartition: 700}, func(p *Plan) { p.Plain = 2 }), 60, []string{"I10", "I4"}},
	{"vote_at_once", rough(every{faultDisk: 300, faultPartition: 1500}, func(p *Plan) { p.Long, p.Until = 4*second, 20*second }), 60, []string{"I11", "I4"}},
	{"removed_though_needed", rough(every{faultServers: 300, faultPartition: 1500}, func(p *Plan) { p.Plain, p.Long = 1, 4*second }), 60, []string{"I10", "I11"}},
	{"new_disk_is_the_former", rough(every{faultDisk: 600}, nil), 60, safety},
	{"former_servers_go_on", rough(every{faultRecover: 2000}, nil), 20, []string{"I10"}},
	{"restored_by_raft", rough(every{faultRecover: 1500}, nil), 20, []string{"I9", "Check"}},
	{"version_of_the_program", rough(every{faultInstall: 1000}, func(p *Plan) { p.Mixed = true }), 5, []string{"E1"}},
	{"upgraded_too_early", rough(every{faultInstall: 1000}, func(p *Plan) { p.Mixed = true }), 5, []string{"E1"}},
	{"older_server_added", rough(every{faultInstall: 200, faultDisk: 600}, func(p *Plan) { p.Mixed = true }), 60, []string{"E1"}},
	{"sibling_taken_for_own", withLineage(restoreTwice), 20, []string{"I4"}},
	{"bootstrap_ignores_leases", withLineage(rebuildServers), 20, []string{"I3"}},
	{"bootstrap_ignores_keeps", withLineage(rebuildServers), 20, []string{"I3"}},
	// Restarts in place.
	{"restart_steps_replayed", withRestarts(nil, func(p *Plan) { p.Stale = 50 }), 20, []string{"I3", "I4"}},
	{"restart_refusal_ignored", slowRestarts(3), 10, []string{"L8"}},
	{"extension_ignored", withRestarts(nil, func(p *Plan) { p.GoShare = 0 }), 10, safety},
	{"extend_before_commit", withRestarts(nil, func(p *Plan) { p.Commit = 50 * millisecond }), 5, []string{"U4"}},
	{"extension_of_any_step", withRestarts(nil, func(p *Plan) { p.Commit, p.Stale = 200*millisecond, 50 }), 40, []string{"U4"}},
	{"agents_not_extended", slowRestarts(1), 5, []string{"L8"}},
	{"extension_not_retracted", withRestarts(every{faultPartition: 1500}, cutOffAgents), 20, safety},
	{"handover_loses_marks", withRestarts(nil, func(p *Plan) { p.GoShare, p.Stale, p.Crash = 0, 50, 500*millisecond }), 60, safety},
	{"handover_loses_reports", withRestarts(nil, func(p *Plan) { p.GoShare, p.Crash, p.Commit = 0, 500*millisecond, 100*millisecond }), 40, []string{"I4"}},
	// The recovery from a crash.
	{"recovery_without_floor", withCrashes(nil, replayedOrders), 20, safety},
	{"record_after_actions", withCrashes(nil, replayedOrders), 100, safety},
	{"recovery_extends_lease", withCrashes(every{faultPartition: 1500}, cutOffAgents), 40, safety},
	// Copied nodes.
	{"instance_ignores_boot", withCopies(nil, nil), 10, safety},
	{"instance_not_recorded", copiesAndFaults, 40, safety},
	{"copy_takes_stream", undisturbedCopies, 10, []string{"L8", "I4"}},
	// The relay.
	{"no_relay", slowCutLinks, 5, []string{"A8"}},
	{"no_early_search", slowCutLinks, 40, []string{"A8"}},
	{"relay_loss_is_proof", rough(every{faultKill: 3000, faultBreak: 200}, withCutLinks), 30, safety},
	{"relay_grants", rough(every{faultPartition: 1500}, func(p *Plan) {
		withCutLinks(p)
		p.Voters, p.Until, p.Clients = 5, 20*second, 4 // the relay must end up in a minority with its agent
	}), 100, safety},
	// The environment.
	{"guardian_no_deadline", rough(every{faultPause: 700}, func(p *Plan) { p.GoShare = 0 }), 30, safety},
	{"verification_ignores_actors", lateExits(100), 30, safety},
	{"verification_ignores_daemons", lateExits(0), 60, safety},
	{"tunnel_is_proof", withTunnels, 20, safety},
	{"p0_off", rough(every{faultKill: 600}, func(p *Plan) { p.SlowKill, p.GoShare, p.Settings.FastFailover = true, 0, "loopback" }), 60, safety},
	{"p1_off", rough(every{faultKill: 600}, func(p *Plan) { p.SlowKill, p.GoShare = true, 0 }), 60, safety},
	{"hung_leader_stays", rough(every{faultHang: 1500}, nil), 20, []string{"I4"}},
	{"restore_without_bump", rough(every{faultRestore: 2500, faultPartition: 1500}, func(p *Plan) { p.Plain = 2 }), 100, safety},
}

// busyMachine leaves all renewals to the fast path.
func busyMachine(p *Plan) { p.Dropped, p.KeepsLeases = 100, true }

var (
	staleLeaders = rough(every{faultElect: 600, faultPartition: 1000}, func(p *Plan) { p.Belief = 3 * second })
	frozenDisks  = rough(every{faultFreeze: 2500}, func(p *Plan) { p.Long, p.KeepsLeases = 3*second, true })
	// The only server waits for room for many leases.
	fullSoleServer = rough(every{faultFreeze: 4000}, func(p *Plan) {
		p.Voters, p.Plain, p.Long, p.KeepsLeases = 1, 2, 20*second, true
	})
	// A partition can cut off a new session that has its first spawns but no grant, until it times out.
	lateFirstGrants = rough(every{faultPartition: 500}, func(p *Plan) {
		p.Commit, p.Answers, p.Long, p.Plain, p.Edge = 250*millisecond, 250*millisecond, 1200*millisecond, 3, true
	})
	// Children stop as late as they may, after grants that came long after their renewals.
	slowConfirmations = rough(every{faultPartition: 700, faultElect: 4000}, func(p *Plan) {
		p.Plain, p.Edge, p.GoShare, p.Stubborn, p.Long = 3, true, 100, 90, 2*second
		p.Jitter, p.Busy = p.Settings.Lease().TimerDelay()*98/100, 20*millisecond
	})
	// With the default lease, a node tolerates a silence of TTL − H, less the time that a grant takes.
	silentAgents = rough(nil, func(p *Plan) {
		p.Settings.LeaseTTL, p.Settings.HeartbeatInterval = 3*second, 500*millisecond
		p.Plain, p.Clients, p.Until, p.Silence, p.KeepsLeases = 5, 1, 25*second, 2400*millisecond, true
	})
)

func TestL1SilenceWithinTheLeaseCostsNone(t *testing.T) {
	seeds := searchSeeds(3, 50)
	if stats, _ := swarm(t, seeds, Options{Tune: silentAgents}); stats.Faults[faultPause] < len(seeds) {
		t.Errorf("%d pauses in %d histories: too few to test the rule", stats.Faults[faultPause], len(seeds))
	}
}

func TestL1WaitFromArrivalIsLongEnough(t *testing.T) {
	swarm(t, searchSeeds(3, 100), Options{Tune: slowConfirmations})
}

func TestL8FrozenDisksCostNoLease(t *testing.T) {
	seeds := searchSeeds(3, 100)
	if stats, _ := swarm(t, seeds, Options{Tune: frozenDisks}); stats.Faults[faultFreeze] < len(seeds) {
		t.Errorf("%d freezes in %d histories: too few to test the rule", stats.Faults[faultFreeze], len(seeds))
	}
}

func TestL11FullDiskOfTheOnlyServerCostsNoLease(t *testing.T) {
	seeds := searchSeeds(3, 100)
	if stats, _ := swarm(t, seeds, Options{Tune: fullSoleServer}); stats.Faults[faultFreeze] < len(seeds)/2 {
		t.Errorf("%d full disks in %d histories: too few to test the rule", stats.Faults[faultFreeze], len(seeds))
	}
}

// withNodeCrasher is a plan in which one child causes all node crashes.
var withNodeCrasher = rough(nil, func(p *Plan) { p.Deadly, p.GoShare, p.Settings.FastFailover = true, 100, "loopback" })

// This searches more histories than are needed to detect the mutant.
func TestS46NodeCrashingChildPreservesQuorum(t *testing.T) {
	seeds := searchSeeds(5, 100)
	stats, _ := swarm(t, seeds, Options{Tune: withNodeCrasher})
	if stats.Panics < len(seeds) { // a history has little more than one on average, so new seeds can fall short
		more, _ := swarm(t, consecutiveSeeds(seeds[0]+uint64(len(seeds)), len(seeds)), Options{Tune: withNodeCrasher})
		stats.Panics += more.Panics
	}
	if stats.Panics < len(seeds) {
		t.Errorf("%d node crashes in %d histories: too few to test the rule", stats.Panics, 2*len(seeds))
	}
}

// TestMutantsDie disables one protocol rule at a time. An invariant must fail within the seed
// budget, and the same seeds must pass with the rule enabled. The seeds are fixed, because the budgets
// were chosen for them.
func TestMutantsDie(t *testing.T) {
	machine.SkipUnlessRelease(t)
	for _, m := range mutants {
		t.Run(m.name, func(t *testing.T) {
			t.Parallel()
			for seed := uint64(1); seed <= uint64(m.seeds); seed++ {
				if !*onlyMutants {
					if r := Run(seed, Options{Tune: m.tune}); r.Violation != nil {
						t.Fatalf("seed %d fails without the mutation: %v", seed, r.Violation)
					}
				}
				r := Run(seed, Options{Tune: m.tune, Mutant: m.name})
				if r.Violation == nil {
					continue
				}
				msg := r.Violation.Error()
				invariant, _, _ := strings.Cut(msg, " ")
				if !slices.Contains(m.want, invariant) {
					t.Logf("seed %d violates an unexpected invariant: %.200s", seed, msg)
					continue
				}
				t.Logf("detected at seed %d: %.200s", seed, msg)
				return
			}
			t.Errorf("not detected in %d seeds", m.seeds)
		})
	}
}

// TestMutantRate evaluates a plan by counting the seeds that detect its mutant. Use -run
// TestMutantRate/NAME -rate.
func TestMutantRate(t *testing.T) {
	if !*mutantRate {
		t.Skip("no -rate")
	}
	for _, m := range mutants {
		t.Run(m.name, func(t *testing.T) {
			t.Parallel()
			died, seeds := 0, cmp.Or(*seedCount, 1500)
			for seed := uint64(1); seed <= uint64(seeds); seed++ {
				if r := Run(seed, Options{Tune: m.tune, Mutant: m.name}); r.Violation != nil {
					if invariant, _, _ := strings.Cut(r.Violation.Error(), " "); slices.Contains(m.want, invariant) {
						died++
					}
				}
			}
			t.Logf("%s: %d of %d seeds", m.name, died, seeds)
		})
	}
}

// TestTuned runs one seed under the plan of -mutant.
func TestTuned(t *testing.T) {
	if *oneSeed == 0 || *mutant == "" {
		t.Skip("needs -seed and -mutant")
	}
	for _, m := range mutants {
		if m.name == *mutant {
			o := Options{Mutant: m.name, Tune: m.tune}
			if *baseline {
				o.Mutant = ""
			}
			replaySeed(t, o)
			return
		}
	}
	t.Errorf("there is no mutant %q", *mutant)
}

// TestWaitIsTight: the faults come so close to L2's inequality that a W shorter by a few hundredths would be noticed.
func TestWaitIsTight(t *testing.T) {
	if *oneSeed == 0 {
		machine.SkipUnlessRelease(t)
	}
	seeds := consecutiveSeeds(1, 80) // fixed, because only a rare history comes that close
	stats, _ := swarm(t, seeds, Options{Tune: rough(every{faultPartition: 700}, func(p *Plan) {
		p.Plain, p.Edge, p.GoShare, p.Stubborn, p.Jitter, p.Long = 3, true, 100, 90, p.Settings.Lease().TimerDelay()*98/100, 2*second
	})})
	w := fsm.Lease{TTL: second, H: 100 * millisecond}.Wait()
	t.Logf("%.1f ms between the last exit and the session's expiry; W is %.1f ms", float64(stats.Gap)/1e6, float64(w)/1e6)
	if stats.Gap == 0 || stats.Gap > w/25 {
		t.Error("no history comes close")
	}
}
