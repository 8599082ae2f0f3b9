//go:build linux

package guardian

import (
	"bytes"
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fxamacker/cbor/v2"
	"github.com/hashicorp/go-hclog"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/internal/host/inplace"
	"github.com/supnode/supnode/node/internal/guardian/internal/boottime"
	"github.com/supnode/supnode/node/internal/guardian/internal/logstore"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/fill"
)

var update = flag.Bool("update", false, "rewrite the fixtures of the current format, which must be unreleased")

// savedAs has the names under which fields are saved, where those differ from their own.
var savedAs = map[string]string{
	"task.assignedPort": "Assigned", "task.network": "Siblings", "task.bundles": "BundleDir", "resources.filesDir": "Files",
	"startState.request": "Path", "startState.deadline": "SlowAt", "startState.timedOut": "TooSlow", "startState.conditionMet": "IsReady",
	"processState.startedAt": "Ran", "probeState.livenessSpawn": "ProbeSpawn", "drainState.connsBy": "DrainBy",
	"stopState.requested": "Stop", "stopState.timeout": "StopIn", "stopState.deadline": "StopBy", "stopState.begun": "Asked",
	"killState.requested": "Kill", "killState.detail": "Forced", "killState.failure": "Hung",
	"exitState.priorOOMKills": "Killed", "readiness.awaitsListen": "Listen", "readiness.passed": "Over",
}

// A restart in place loses a field that is not saved.
func TestEveryTaskFieldIsSavedOrTransient(t *testing.T) {
	ofTask := []any{savedTask{}, savedProcess{}}
	for _, c := range []struct {
		live      reflect.Type
		saved     []any
		transient string
	}{
		{reflect.TypeFor[task](), ofTask,
			"resources start process probes drain stop kill exit " + // checked below
				"ports webSockets " + // caches and connections
				"touched " + // restore touches the task, which also sets its timers
				"phase"}, // follows from Running
		{reflect.TypeFor[resources](), ofTask, ""},
		{reflect.TypeFor[startState](), ofTask,
			"timer reportTimer lastReport " + // a slow start is reported once more
				"nextListenCheck listenTimer listenedAfter"}, // the limit of readiness begins again
		{reflect.TypeFor[processState](), ofTask,
			"mayExist " + // follows from Running
				"predatesCap " + // follows from the cgroup of the process
				"guests " + // a restart ends them
				"podmanBy " + // the wait for Podman begins again
				"hostPID " + // a cache
				"entering"}, // counts the programs of exec, which a restart ends
		{reflect.TypeFor[probeState](), ofTask, "timer pid results unready proxyHeader"}, // probes are repeated
		{reflect.TypeFor[drainState](), ofTask, "conns requests requestsBy"},
		{reflect.TypeFor[stopState](), ofTask, "endsWait " + // only a leaving node sets it
			"timer watch runningAtTimeout"}, // a warning then lacks its names
		{reflect.TypeFor[killState](), ofTask, "failureCause"}, // the agent then reports a general cause
		// Freeze waits until an exit is reported.
		{reflect.TypeFor[exitState](), ofTask, "runTime leftProcesses waited overdue status fenced cleanedUp limitHit tail"},
		{reflect.TypeFor[credentials](), []any{savedCredentials{}}, "mask"},
		{reflect.TypeFor[notifyState](), []any{savedNotify{}}, "timer"},
		{reflect.TypeFor[readiness](), []any{savedReadiness{}}, "spec timer conflict"},
		{reflect.TypeFor[probeSchedule](), []any{savedSchedule{}},
			"spec oneTimeout longestTimeout seq underway abandoned repeat timeoutAt probe " +
				"errorsSince"}, // the time for errors begins again
		{reflect.TypeFor[recheck](), []any{savedSchedule{}}, "probeSchedule"},
	} {
		for f := range c.live.Fields() {
			savedName := cmp.Or(savedAs[c.live.Name()+"."+f.Name], f.Name)
			saved := slices.ContainsFunc(c.saved, func(s any) bool {
				_, found := reflect.TypeOf(s).FieldByNameFunc(func(name string) bool { return strings.EqualFold(name, savedName) })
				return found
			})
			if !saved && !slices.Contains(strings.Fields(c.transient), f.Name) {
				t.Errorf("%s.%s is neither saved in task_saved.go nor listed here as transient", c.live.Name(), f.Name)
			}
		}
	}
}

func TestRestoredTaskKeepsItsStateAndExcludesTheGap(t *testing.T) {
	var before savedTask
	fill.All(&before, "x")
	p := before.Running
	p.Program = must(json.Marshal(Program{Command: "x", Liveness: &sup.Liveness{TCP: "x"}, Ready: &sup.Ready{TCP: "x", Recheck: 1}}))
	before.Refusal, p.Output, p.Stderr, p.ChildSocket, p.Siblings, p.Cgroup.FD, p.Ran = "", 0, 0, 0, 0, 0, time.Hour
	p.DNS, p.Credentials.Incomplete = nil, false
	p.Schedule.Unready, p.Schedule.MayRecover = false, 0
	c := Config{Logger: hclog.NewNullLogger(), Logs: logstore.NewLogs(t.TempDir(), LogConfig{}, hclog.NewNullLogger())}
	r, h, gap := newRunner(c, nil, -1, new(boottime.Alarm), nil, nil), &inplace.Handover{}, int64(time.Hour)
	if err := r.restore(&before, h, gap); err != nil {
		t.Fatal(err)
	}
	task := r.sentTasks()[0]
	task.output.pump()
	after := must(task.save(h))
	if after.Running.Ran < 2*time.Hour {
		t.Errorf("the run time is %s", after.Running.Ran)
	}
	p.Ran = after.Running.Ran
	for _, deadline := range []*int64{&p.SlowAt, &p.Schedule.Due, &p.Recheck.Due, &p.Notify.Deadline, &p.Notify.InitBy} {
		*deadline += gap
	}
	if got, want := diagnose(after), diagnose(before); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func diagnose(v any) string { return must(cbor.Diagnose(must(wire.Encoder.Marshal(v)))) }

// fixtures returns a file of each version that this binary can take over.
func fixtures(t *testing.T, name string, current []byte) map[int][]byte {
	path := func(version int) string { return fmt.Sprintf("testdata/%s-%d.cbor", name, version) }
	if *update {
		must(0, os.WriteFile(path(format.Version), current, 0o644))
	}
	all := map[int][]byte{}
	for version := inplace.OldestVersion; version <= format.Version; version++ {
		data, err := os.ReadFile(path(version))
		if err != nil {
			t.Fatalf("%v; create it with -update", err)
		}
		all[version] = data
	}
	return all
}

func filled[T any]() (v T) {
	fill.All(&v, "x")
	return v
}

// Decoding is strict, so this fails if a field is renamed, removed or given another type.
func TestHandoverFixturesStayReadable(t *testing.T) {
	h := filled[inplace.Handover]()
	h.Parts = nil
	h.Put(runnerPart, filled[savedRunner]())
	for version, data := range fixtures(t, "handover", must(h.Encode())) {
		var s savedRunner
		h, err := inplace.Decode(data)
		if err == nil {
			err = h.Get(runnerPart, &s)
		}
		switch {
		case err != nil:
			t.Errorf("cannot read the handover of version %d: %v", version, err)
		case len(s.Tasks) != 1 || s.Tasks[0].Running.Notify.Status != "x":
			t.Errorf(`the handover of version %d holds %+v, want one task with the status "x"`, version, s)
		}
	}
}

func TestGuardianProtocolFixtures(t *testing.T) {
	order := filled[wire.Order]()
	for version, data := range fixtures(t, "order", must(wire.Encoder.Marshal(order))) {
		if got := must(wire.Encoder.Marshal(format.For(order, version))); !bytes.Equal(got, data) {
			t.Errorf("a guardian of version %d would get\n%s\ninstead of\n%s\ntag new fields with since", version, must(cbor.Diagnose(got)), must(cbor.Diagnose(data)))
		}
	}
	for version, data := range fixtures(t, "report", must(wire.Encoder.Marshal(filled[wire.Report]()))) {
		if err := wire.Decoder.Unmarshal(data, new(wire.Report)); err != nil {
			t.Errorf("a report of version %d: %v", version, err)
		}
	}
}
