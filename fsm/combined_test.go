package fsm

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"reflect"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode/format"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/machine"
)

var (
	combinedSeed = flag.Uint64("combined.seed", 1, "first seed of TestCombinedFeatures")
	combinedTime = flag.Duration("combined.time", 0, "run TestCombinedFeatures for this long")
)

// A combinedFeature plugs into TestCombinedFeatures. Register it with `var _ = addFeature(combinedFeature{...})`
// in a file of its own. All fields are optional.
type combinedFeature struct {
	// actions generate commands.
	actions []action
	// childOptions and specOptions set fields of a child or of a supervisor at any depth. An option
	// that makes the manifest invalid is undone, so it need not know the validation rules.
	childOptions []func(*scenario, *sup.ChildSpec)
	specOptions  []func(*scenario, *sup.Spec)
	// invariant is called before each entry, and the function it returns afterwards. A comment at each
	// exemption names the documented rule that it follows, by its code or its page. A case that the test
	// cannot judge is marked "Not judged". Never add an exemption only because a seed fails.
	invariant func(*scenario, Entry) func(Applied)
	// progress returns a command that a healthy leader or agent would send now, or nil.
	progress func(*scenario) *Command
	// idle reports whether a child may remain down after faults have stopped.
	idle func(*scenario, *Child) bool
}

// An action generates a command, or nil if it does not apply. A typical weight is 2.
type action struct {
	weight   int
	generate func(*scenario) *Command
}

var features []combinedFeature

func addFeature(f combinedFeature) bool {
	features = append(features, f)
	return true
}

// TestCombinedFeatures applies random commands of all features to one tiny tree, so that they
// collide. Each seed enables a random subset of actions and options, which reaches long chains of
// rare steps. Some seeds begin at a released cluster version and upgrade later. After each entry it
// checks the invariants; it also compares a replica that restarts from snapshots, and verifies that
// Apply returns and every operation finishes once faults stop.
// A failure prints a minimized log.
func TestCombinedFeatures(t *testing.T) {
	seeds := searchSize[uint64](0, 400, 4000)
	var covered coverage
	if *combinedSeed == 1 && !testing.Short() { // other ranges may miss a rare command by chance
		covered = coverage{}
	}
	for _, seed := range regressionSeeds {
		checkScenario(t, seed, nil)
	}
	n := uint64(0)
	for end := time.Now().Add(*combinedTime); n < seeds || time.Now().Before(end); n++ {
		if n == seeds && covered != nil {
			covered.assert(t)
			covered = nil
		}
		checkScenario(t, *combinedSeed+n, covered)
	}
	if covered != nil {
		covered.assert(t)
	}
	t.Logf("%d scenarios", n)
}

// searchSize returns the size of a random search under -short, by default, or in a long run.
func searchSize[T any](short, normal, long T) T {
	switch {
	case testing.Short():
		return short
	case machine.Long():
		return long
	}
	return normal
}

// regressionSeeds have failed in long runs. Append new ones to this list, not to seedsBeforeFormat8.
var regressionSeeds = slices.Concat(seedsBeforeFormat8, []uint64{877})

// seedsBeforeFormat8 failed when scenarios chose their first version from a shorter list.
var seedsBeforeFormat8 = []uint64{
	1135, 1172, 1274, 1500, 2582, 3176, 3234, 3303, 3662, 4075, 12239, 50228, 403355,
	1000508, 1001598, 1013527, 1016699, 1143285, 1157577, 1198422, 1269488,
}

// chooseFirstVersion returns the cluster version at which a scenario begins. Some invariants hold only
// for a state that began at the current version, so at least three in eight scenarios begin there.
func chooseFirstVersion(g *scenario, seed uint64) int {
	const current = format.Version
	if slices.Contains(seedsBeforeFormat8, seed) { // another list would change their scenarios
		return oneOf(g, 1, 2, 4, 5, 6, current, current, current)
	}
	return oneOf(g, 1, 2, 4, 5, 6, 7, current, current, current, current)
}

// scenarioCPULimit is far above the milliseconds that a scenario takes. It limits CPU time, because at a low
// priority this process may hardly run for minutes.
const scenarioCPULimit = time.Minute

func usedCPU(t *testing.T) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		t.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

func checkScenario(t *testing.T, seed uint64, covered coverage) {
	done := make(chan string, 1)
	go func() { // abandoned if it hangs
		_, failure := runScenario(seed, nil, covered)
		done <- failure
	}()
	for limit := usedCPU(t) + scenarioCPULimit; usedCPU(t) < limit; {
		select {
		case failure := <-done:
			if failure != "" {
				t.Fatalf("-combined.seed=%d\n%s", seed, minimize(seed))
			}
			return
		case <-time.After(time.Second):
		}
	}
	stacks := make([]byte, 1<<16)
	t.Fatalf("-combined.seed=%d: Apply does not return\n%s", seed, stacks[:runtime.Stack(stacks, true)])
}

const scenarioSteps = 80

// scenario is one run of TestCombinedFeatures.
type scenario struct {
	*generator
	file    sup.Spec // the manifest as the user last edited it
	enabled combinedFeature
	replica *State
	covered coverage

	submitted map[string][]*sup.Spec // see revisionsNameTheirAuthors

	terminating  keySet // see trackTerminations
	jobShutdowns int    // see finishJob
	edited       bool   // see trackManualEdits
	firstVersion int    // the cluster version at which the scenario began
}

// scenarioFailure is the panic value of a failed assertion.
type scenarioFailure string

func (*scenario) Helper()                      {}
func (*scenario) Fatal(args ...any)            { panic(scenarioFailure(fmt.Sprint(args...))) }
func (*scenario) Fatalf(f string, args ...any) { panic(scenarioFailure(fmt.Sprintf(f, args...))) }

// oneIn returns true with probability 1/n.
func (g *scenario) oneIn(n int) bool { return g.rng.IntN(n) == 0 }

// oneOf returns a random element, or the zero value if there is none.
func oneOf[T any](g *scenario, from ...T) (v T) {
	if len(from) > 0 {
		v = from[g.rng.IntN(len(from))]
	}
	return v
}

func subset[T any](g *scenario, from []T) []T {
	return slices.DeleteFunc(slices.Clone(from), func(T) bool { return g.oneIn(2) })
}

// runScenario plays a seed without the skipped steps. Each step has its own random stream.
func runScenario(seed uint64, skip map[uint64]bool, covered coverage) (g *scenario, failure string) {
	g = &scenario{generator: &generator{rng: rand.New(rand.NewPCG(seed, 0))}, covered: covered, terminating: keySet{},
		submitted: map[string][]*sup.Spec{}}
	defer func() {
		switch r := recover().(type) {
		case nil:
		case scenarioFailure:
			failure = string(r)
		default:
			failure = fmt.Sprintf("panic: %v\n%s", r, debug.Stack())
		}
	}()
	g.world = newWorldOf(g, chooseFirstVersion(g, seed))
	g.firstVersion = g.s.version
	g.replica, g.most = copyOf(g, g.s), oneOf(g, 0, 0, 0, 1, 2)
	for _, f := range features {
		for _, a := range subset(g, f.actions) {
			g.enabled.actions = append(g.enabled.actions, slices.Repeat([]action{a}, a.weight)...)
		}
		g.enabled.childOptions = append(g.enabled.childOptions, subset(g, f.childOptions)...)
		g.enabled.specOptions = append(g.enabled.specOptions, subset(g, f.specOptions)...)
	}
	pace := oneOf(g, 0, 1, 2, 6)
	g.submit(0, g.join("n1"))
	g.submit(0, g.join("n2"))
	for step := uint64(1); step <= scenarioSteps; step++ {
		if !skip[step] {
			g.rng = rand.New(rand.NewPCG(seed, step))
			g.randomEntry()
			for n := g.rng.IntN(pace + 2); n > 0 && g.makeProgress(); n-- {
			}
		}
	}
	g.rng = rand.New(rand.NewPCG(seed, scenarioSteps+1))
	g.quiesce()
	g.compareReplica()
	return g, ""
}

func (g *scenario) randomEntry() {
	var commands []*Command
	if rec := g.s.Supervisor(appName); rec == nil || rec.Status == sup.StatusStopped && g.oneIn(3) {
		commands = append(commands, g.startApp())
	}
	for range oneOf(g, 1, 1, 1, 2) {
		commands = append(commands, oneOf(g, g.enabled.actions...).generate(g))
	}
	g.placing, g.keeps = !g.oneIn(6), g.oneIn(30)
	g.unresponsive = g.unresponsiveNodes()
	g.submit(oneOf(g, 0, time.Millisecond, 300*time.Millisecond, 2*time.Second), commands...)
	g.placing, g.keeps, g.unresponsive = true, false, nil
	if g.oneIn(30) {
		g.compareReplica()
	}
}

// submit commits one entry after a delay. Like a leader, it omits commands that are too new.
func (g *scenario) submit(delay time.Duration, commands ...*Command) {
	var accepted []Command
	for _, c := range commands {
		if c == nil {
			continue
		}
		if g.s.version < format.Version && c.Upgrade == nil {
			if needs, _ := format.Needs(c); needs > g.s.version {
				continue
			}
		}
		accepted = append(accepted, *c)
	}
	e := g.entryAfter(int64(delay), accepted...)
	var checks []func(Applied)
	for _, f := range features {
		if f.invariant != nil {
			checks = append(checks, f.invariant(g, e))
		}
	}
	applied := g.commit(e)
	for _, check := range checks {
		if check != nil {
			check(applied)
		}
	}
	for i, r := range applied.Results {
		if g.covered != nil && (r.Status == OK || r.Status == Pending) {
			g.covered.add(reflect.ValueOf(accepted[i]))
		}
	}
}

// replayOn applies the entries that a replica has not seen.
func (g *scenario) replayOn(replica *State) {
	for _, b := range g.log[replica.index:] {
		e, _ := Decode(b) // commit has decoded it before
		if replica.fullScans {
			unshareSpecs(replica)
		}
		replica.Apply(replica.index+1, e)
	}
}

// compareReplica replays the log on the replica, compares it, and restarts it from a snapshot.
// About half of the replays run without the rollout index and without shared specs.
func (g *scenario) compareReplica() {
	g.replica.fullScans = g.s.index%2 == 0
	g.replayOn(g.replica)
	want := snapshot(g, g.s)
	if !bytes.Equal(want, snapshot(g, g.replica)) {
		g.Fatal("a replica restored from an earlier snapshot has diverged")
	}
	if g.replica = copyOf(g, g.s); !bytes.Equal(want, snapshot(g, g.replica)) || seats(g.s) != seats(g.replica) {
		g.Fatal("a snapshot round trip changed the state")
	}
}

// makeProgress commits one step of a healthy cluster and reports whether there was any.
func (g *scenario) makeProgress() bool {
	for _, f := range features {
		if f.progress != nil {
			if c := f.progress(g); c != nil {
				g.submit(0, c)
				return true
			}
		}
	}
	switch r := g.next(); {
	case r != nil:
		g.submit(0, &Command{Report: r})
	case g.s.Unfinished():
		g.submit(0, &Command{CarryOn: &CarryOn{}})
	default:
		return false
	}
	return true
}

// quiesce ends all faults and requires every operation and request to finish.
func (g *scenario) quiesce() {
	for _, n := range scenarioNodes {
		if node := g.s.Node(n); node == nil || !node.Live() || node.Leaving() {
			g.submit(0, g.join(n))
		}
		g.submit(0, g.request(Command{Drain: &Drain{Node: n, Undo: true}}))
	}
	g.submit(0, g.request(Command{Upgrade: &Upgrade{Version: format.Version}}))
	for range 2000 {
		switch {
		case g.makeProgress():
		case g.s.onHold:
			g.submit(0, &Command{Released: &Released{Gen: g.s.gen}})
		case g.unfinished() == "":
			return
		default:
			g.submit(10 * time.Minute)
		}
	}
	g.Fatalf("no quiescence: %s", g.unfinished())
}

// unfinished describes an operation that is still in progress, or returns "".
func (g *scenario) unfinished() string {
	unplaceable := func(c *Child) bool { // the manifest does not fit two nodes
		return c.PendingReason != "" && (g.s.ineligibleReasons(c) != nil || g.s.Selector(c).Kind == sup.SelectCustom)
	}
	for c := range g.s.Wanting() {
		if rec := g.s.Supervisor(c.Key.Supervisor); unplaceable(c) && (rec.Spec.Strategy.InOrder() || rec.starting()) {
			return "" // groups and starting subtrees wait for a pending child (S10, S19)
		}
	}
	for sv := range g.s.supervisors.All() {
		if rec := sv.record; rec.Op != nil || len(rec.Queue) > 0 {
			return fmt.Sprintf("%s has operation %s", rec.Name, compact(rec.Op))
		}
		for c := range sv.children.All() {
			idle := func(f combinedFeature) bool { return f.idle != nil && f.idle(g, c) }
			if c.Turn != nil {
				return "holds a turn: " + compact(c)
			}
			if c.Phase != Running && !unplaceable(c) && !slices.ContainsFunc(features, idle) {
				return "not running: " + compact(c)
			}
		}
	}
	if n := g.s.requests.waiting(); n > 0 {
		return fmt.Sprintf("%d requests are pending", n)
	}
	return ""
}

// minimize removes steps from a failing scenario while it still fails, and prints its log.
func minimize(seed uint64) string {
	skip := map[uint64]bool{}
	for range 2 {
		for step := uint64(scenarioSteps); step > 0; step-- {
			if !skip[step] {
				skip[step] = true
				_, failure := runScenario(seed, skip, nil)
				skip[step] = failure != ""
			}
		}
	}
	g, failure := runScenario(seed, skip, nil)
	var out strings.Builder
	for i, b := range g.log[:min(len(g.log), 300)] {
		e, _ := Decode(b)
		for _, c := range e.Commands {
			c.Request = nil
			fmt.Fprintf(&out, "%d %s %s\n", i+1, time.Duration(e.Clock-testClock), compact(c))
		}
	}
	return out.String() + failure
}

// compact prints a value without its zero fields.
func compact(value any) string {
	switch x := value.(type) {
	case sup.Key, sup.Incarnation, sup.Session:
		return fmt.Sprint(x)
	}
	var parts []string
	switch v := reflect.Indirect(reflect.ValueOf(value)); v.Kind() {
	case reflect.Struct:
		for f, field := range v.Fields() {
			if f.IsExported() && !field.IsZero() {
				parts = append(parts, f.Name+":"+compact(field.Interface()))
			}
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			return fmt.Sprintf("%.24s", v.Bytes())
		}
		for i := range v.Len() {
			parts = append(parts, compact(v.Index(i).Interface()))
		}
	default:
		return fmt.Sprint(v)
	}
	return "{" + strings.Join(parts, " ") + "}"
}

// coverage is the set of fields, as "Type.Field", that were nonzero in an accepted command or in a
// valid manifest.
type coverage map[string]bool

func (c coverage) add(v reflect.Value) {
	switch v = reflect.Indirect(v); v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			if !v.Field(i).IsZero() {
				c[v.Type().Name()+"."+v.Type().Field(i).Name] = true
				c.add(v.Field(i))
			}
		}
	case reflect.Slice:
		for i := 0; i < v.Len() && v.Type().Elem().Kind() != reflect.Uint8; i++ {
			c.add(v.Index(i))
		}
	}
}

// assert fails for each command and each replicated manifest field that was never generated.
func (c coverage) assert(t *testing.T) {
	c["Command.Bootstrap"] = true // committed by newWorldOf
	seen := map[reflect.Type]bool{}
	var require func(typ reflect.Type, recurse bool)
	require = func(typ reflect.Type, recurse bool) {
		for typ.Kind() == reflect.Pointer || typ.Kind() == reflect.Slice {
			typ = typ.Elem()
		}
		if typ.Kind() != reflect.Struct || seen[typ] {
			return
		}
		seen[typ] = true
		for f := range typ.Fields() {
			switch name := typ.Name() + "." + f.Name; {
			case !f.IsExported() || f.Tag.Get("cbor") == "-" && f.Name != "Count":
			case !c[name]:
				t.Errorf("%s is never generated; add it with addFeature", name)
			case recurse:
				require(f.Type, true)
			}
		}
	}
	require(reflect.TypeFor[Command](), false)
	require(reflect.TypeFor[sup.Spec](), true)
}
