package leader

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/fsm"
)

func TestL9EveryCommandIsActivityOrHousekeeping(t *testing.T) {
	housekeeping := strings.Fields("Tick RecordVolumeUse RecordBackup UnlistBundles")
	activity := strings.Fields(`
		Bootstrap Establish SetTTL TTLRetired Bump Released Upgrade Servers Set ShutdownCluster ChangeTokens
		Register NodeDown Leave Left RestartStep Drain ForgetNode ReleaseNode Abandon Rebalance Move
		StartSupervisor StopSupervisor ApplyManifest ResumeSupervisor PurgeSupervisor Rollback RollingRestart
		CancelRollout CarryOn Stage StartChild TerminateChild RestartChild StopChild Report SetName
		Activate Passivate Deliver Delivered Checkpoint AdvanceSchedule ExpireRun ControlSchedule
		ListBundle OpenVolumes BindVolume PutSecret RevertSecret DeleteSecret RekeySecret SetMaintenance`)
	tick := fsm.Command{Tick: &fsm.Tick{}}
	for field := range reflect.TypeFor[fsm.Command]().Fields() {
		if field.Name == "Request" {
			continue
		}
		want := slices.Contains(activity, field.Name)
		if want == slices.Contains(housekeeping, field.Name) {
			t.Errorf("add %s to exactly one list; see isHousekeeping", field.Name)
		}
		var c fsm.Command
		reflect.ValueOf(&c).Elem().FieldByIndex(field.Index).Set(reflect.New(field.Type.Elem()))
		if got := isActivity(&fsm.Entry{Commands: []fsm.Command{tick, c}}); got != want {
			t.Errorf("%s is activity: got %t, want %t", field.Name, got, want)
		}
	}
	if !isActivity(&fsm.Entry{Commands: []fsm.Command{tick}, Placements: make([]fsm.Placement, 1)}) {
		t.Error("a placement beside housekeeping is not activity")
	}
}

func TestL9HousekeepingTakesThePlaceOfATick(t *testing.T) {
	w := newWorld(t)
	w.lead()
	w.run(120 * second)
	before := len(w.entries)
	for range 5 {
		w.ask(fsm.Command{RecordVolumeUse: &fsm.RecordVolumeUse{}})
		w.run(59 * second)
	}
	w.want(len(w.entries)-before == 15, "five minutes took %d entries, want 15", len(w.entries)-before)
}
