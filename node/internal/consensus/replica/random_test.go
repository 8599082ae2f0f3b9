package replica

import (
	"fmt"
	"math/rand/v2"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/test/machine"
)

func TestMain(m *testing.M) {
	machine.KeepTempDirsInMemory()
	machine.CollectLessOften()
	os.Exit(m.Run())
}

// TestRandomFaults runs hashicorp/raft with this package's adapters, the store and the RPC port.
func TestRandomFaults(t *testing.T) {
	machine.SkipIfShort(t)
	t.Parallel()
	schedules := uint64(4)
	switch {
	case machine.Release:
		schedules = 800
	case machine.Integration:
		schedules = 40
	case machine.RaceDetector:
		schedules = 6
	}
	var commits, leaders, freezes int
	for i := range schedules {
		seed := machine.FirstSeed() + i
		p := anyProfile(rand.New(rand.NewPCG(seed, 1)))
		if seed%2 == 1 {
			p = biasedProfiles[seed/2%uint64(len(biasedProfiles))]
		}
		c := runSchedule(t, seed, p, "")
		if c.hasFailed() {
			t.Logf("run these rates again: SUPNODE_TEST_SEED=%d go test ./node/internal/consensus/replica -run '^%s$' -count 20",
				seed, t.Name())
			t.Fatalf("seed %d, %+v\n%s", seed, p, c.report())
		}
		commits, leaders = commits+len(c.committed), leaders+len(c.leaders)
		freezes += int(c.freezes.Load())
	}
	t.Logf("%d schedules, %d committed entries, %d leaders, %d frozen logs", schedules, commits, leaders, freezes)
	if schedules >= uint64(2*len(biasedProfiles)) && freezes == 0 {
		t.Error("the search never froze a log")
	}
}

func TestRandomFaultsFindMutants(t *testing.T) {
	machine.SkipIfShort(t)
	machine.SkipUnlessRelease(t) // it tests the search, which TestRandomFaults applies to the product
	t.Parallel()
	// The rarest violation occurs in about 4% of the schedules with these fixed seeds.
	const maxSchedules = 2000
	for _, m := range []struct {
		mutant  mutant
		profile profile
		want    violation
	}{
		{concurrentHeartbeats, lateMessages, twoLeaders},
		{concurrentHeartbeats, slowVoters, acknowledgedLost},
		{concurrentHeartbeats, lostCandidates, noConfirmation},
		{candidateKeepsLeader, splitElections, noLeader},
		{unguardedCatchUp, manySnapshots, noCatchUp},
		{unguardedCatchUp, manySnapshots, acknowledgedLost},
		{deposedLeaderSends, manySnapshots, foreignEntry},
		{fixedTimeouts, slowDisks, noLeader},
		{blockingTransfers, hungTransfers, noLeader},
	} {
		t.Run(fmt.Sprint(m.mutant, "/", m.want), func(t *testing.T) {
			for seed := range uint64(maxSchedules) {
				if c := runSchedule(t, seed, m.profile, m.mutant); c.violation == m.want {
					t.Logf("schedule %d: %s", seed+1, c.detail)
					return
				}
			}
			t.Errorf("not found in %d schedules", maxSchedules)
		})
	}
}

// action is a fault that affects a server or a link rather than one message or write.
type action int

const (
	isolation action = iota
	bridge           // only one server reaches the others
	oneWayCuts
	election
	snapshot
	crash
	membership
	slowDisk  // never ends
	logFreeze // as in a leadership transfer
)

// profile holds the rates of one schedule. Rates that vary between schedules find more than fixed ones.
type profile struct {
	size               int            // servers
	latency            time.Duration  // of every message, even in calm periods
	delays             [kinds]float64 // shares of the messages
	drops, repeats     float64
	slowWrites         float64 // share of the writes
	maxDelay, maxWrite time.Duration
	weights            map[action]int
	faultGap, writeGap time.Duration // mean time between actions, and between proposals
	atVotes            float64       // chance that a request for a vote brings the next action forward
	storm              time.Duration // longest period of faults
	shortTimeouts      float64       // chance that a server starts with the timeout of a sixth of the lease (D1)
	maxSlowDisk        time.Duration // longest write of a disk that stays slow
	hangs              float64       // chance that a server hangs for good in the middle of a transfer
}

const ms = time.Millisecond

func oneOf[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

func anyProfile(r *rand.Rand) profile {
	rate := func() float64 { return oneOf(r, 0.01, 0.05, 0.2, 0.6) }
	p := profile{
		size:   oneOf(r, 3, 3, 3, 4, 5),
		delays: [kinds]float64{rate(), rate(), rate(), rate()}, drops: oneOf(r, 0, 0.02, 0.1, 0.3), repeats: oneOf(r, 0.02, 0.2),
		slowWrites: oneOf(r, 0, 0.05, 0.3, 0.8), maxDelay: oneOf(r, 200*ms, 600*ms, 1500*ms), maxWrite: oneOf(r, 50*ms, 200*ms, 1000*ms),
		weights: map[action]int{
			isolation: oneOf(r, 0, 1), bridge: oneOf(r, 0, 3), oneWayCuts: oneOf(r, 1, 2),
			election: oneOf(r, 1, 4), snapshot: oneOf(r, 0, 1, 4),
			crash: oneOf(r, 0, 1, 2), membership: oneOf(r, 0, 0, 3), slowDisk: oneOf(r, 0, 0, 1),
		},
		faultGap: oneOf(r, 50*ms, 150*ms, 400*ms), writeGap: oneOf(r, 50*ms, 200*ms),
		atVotes: oneOf(r, 0, 0.5), storm: oneOf(r, 2*time.Second, 10*time.Second), shortTimeouts: oneOf(r, 0, 0, 0.4),
		maxSlowDisk: oneOf(r, 400*ms, 1500*ms), hangs: oneOf(r, 0, 0.5),
	}
	p.weights[logFreeze] = oneOf(r, 0, 1, 4)
	return p
}

// These profiles favor the conditions of known faults. Every event remains random.
var (
	lateMessages = profile{
		size: 3, delays: [kinds]float64{voteRequestKind: 0.5, voteReplyKind: 0.6, otherKind: 0.8}, maxDelay: 900 * ms,
		weights: map[action]int{election: 1}, faultGap: 200 * ms, writeGap: 300 * ms, storm: scheduleLength,
	}
	slowVoters = profile{
		size: 3, delays: [kinds]float64{voteRequestKind: 0.5, voteReplyKind: 0.8}, maxDelay: 500 * ms, slowWrites: 1, maxWrite: 60 * ms,
		weights: map[action]int{election: 8, bridge: 1}, faultGap: 250 * ms, writeGap: 50 * ms, atVotes: 1, storm: scheduleLength,
	}
	lostCandidates = profile{
		size: 3, delays: [kinds]float64{voteRequestKind: 0.6}, maxDelay: 1500 * ms, slowWrites: 1, maxWrite: 100 * ms,
		weights: map[action]int{election: 8, bridge: 1}, faultGap: 500 * ms, writeGap: 400 * ms, atVotes: 1, storm: 4000 * ms,
	}
	splitElections = profile{
		size: 3, delays: [kinds]float64{voteRequestKind: 0.3, otherKind: 0.5}, maxDelay: 600 * ms,
		weights: map[action]int{election: 1}, faultGap: 80 * ms, writeGap: 100 * ms, storm: 1500 * ms,
	}
	manySnapshots = profile{
		size: 3, delays: [kinds]float64{otherKind: 0.1}, maxDelay: 500 * ms, drops: 0.05, repeats: 0.2,
		weights:  map[action]int{isolation: 2, oneWayCuts: 1, election: 1, snapshot: 4, membership: 1},
		faultGap: 100 * ms, writeGap: 50 * ms, storm: 10000 * ms,
	}
	slowDisks = profile{
		size: 3, weights: map[action]int{slowDisk: 2, isolation: 1, election: 1, crash: 1}, maxSlowDisk: 2000 * ms,
		faultGap: 300 * ms, writeGap: 200 * ms, storm: 4000 * ms,
	}
	hungTransfers = profile{
		size: 3, weights: map[action]int{isolation: 1, oneWayCuts: 1, snapshot: 4, crash: 1}, hangs: 0.5,
		faultGap: 100 * ms, writeGap: 50 * ms, storm: 10000 * ms,
	}
	frozenLogs = profile{
		size: 3, delays: [kinds]float64{otherKind: 0.2}, maxDelay: 300 * ms, repeats: 0.2, slowWrites: 0.5, maxWrite: 200 * ms,
		weights:  map[action]int{logFreeze: 6, oneWayCuts: 1, snapshot: 1, crash: 1},
		faultGap: 300 * ms, writeGap: 20 * ms, storm: 10000 * ms,
	}
	biasedProfiles = []profile{
		lateMessages, slowVoters, lostCandidates, splitElections, manySnapshots, slowDisks, hungTransfers, frozenLogs,
	}
)

// scheduleLength is the virtual time after which a schedule begins no further storm.
const scheduleLength = 30 * time.Second

// runSchedule alternates storms of faults with calm periods, in which the cluster must recover. A seed
// does not replay exactly, because the library's timers and Go's scheduler are random.
func runSchedule(t *testing.T, seed uint64, p profile, m mutant) (c *randomCluster) {
	synctest.Test(t, func(t *testing.T) {
		c = newRandomCluster(t.TempDir(), seed, p, m)
		defer c.stop()
		c.awaitProgress()
		for began := time.Now(); time.Since(began) < scheduleLength && !c.hasFailed(); {
			c.heal(c.runStorm())
			c.awaitProgress()
		}
	})
	return c
}

// runStorm injects faults for a while. If it ends during an election, it returns the candidate.
func (c *randomCluster) runStorm() (candidate raft.ServerID) {
	c.calm.Store(false)
	for end := time.Now().Add(c.upTo(c.storm)); !c.hasFailed(); {
		var voting <-chan ballot
		if c.chance(c.atVotes) {
			voting = c.voting
		}
		var b ballot
		select {
		case <-time.After(time.Millisecond + c.upTo(2*c.faultGap)):
		case b = <-voting:
			time.Sleep(c.upTo(c.maxWrite / 4))
		}
		if time.Now().After(end) && (b.candidate != "" || !c.chance(c.atVotes)) {
			return b.candidate
		}
		c.injectFault(b)
	}
	return ""
}

// heal ends the faults, except that slow disks stay slow. One server may stay down or hung, unless a
// membership change could need it (fact 12).
func (c *randomCluster) heal(candidate raft.ServerID) {
	c.calm.Store(true)
	var lost *randomServer
	if c.hung.Load() == nil && c.weights[membership] == 0 && c.chance(0.8) {
		lost = pick(c, c.servers)
		if leader := c.leader(); candidate != "" {
			lost = c.server(candidate)
		} else if leader != nil && c.chance(0.7) {
			lost = c.server(leader.id)
		}
		c.crash(lost)
	}
	c.note("", "CALM")
	c.cutLinks(func(_, _ *randomServer) bool { return false })
	for _, s := range c.servers {
		if s.down && s != lost {
			c.start(s, nil)
		}
	}
}
