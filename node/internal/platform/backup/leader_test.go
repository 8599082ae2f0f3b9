package backup

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/internal/secret"
	"github.com/supnode/supnode/node/internal/platform/volumes"
	"github.com/supnode/supnode/node/internal/request"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/expect"
)

// workingServer applies each command at once.
type workingServer struct {
	*fullServer
	world world
}

func (workingServer) Barrier(context.Context) error { return nil }

func (s workingServer) Propose(_ context.Context, p service.Proposal) (bool, error) {
	s.world.do(p.Command)
	return true, nil
}

func (s workingServer) Execute(_ context.Context, e request.Envelope) (fsm.Outcome, error) {
	s.world.do(e.Command)
	return fsm.Outcome{}, nil
}

func (w world) workingLeader() leader {
	l, server := w.leader()
	l.server = workingServer{server, w}
	return l
}

func (w world) target(name string) target {
	all := targetsOf(w.State, repository{ID: "r"})
	return all[slices.IndexFunc(all, func(t target) bool { return t.name() == name })]
}

// succeed records a backup.
func (w world) succeed(names ...string) {
	for _, name := range names {
		rec := w.target(name).succeeded(time.Now(), time.Now())
		rec.Contents = contentsOf(w.State)
		w.do(fsm.Command{RecordBackup: &fsm.RecordBackup{Record: rec}})
	}
}

// expectRound lets the backups that are due succeed, and compares their names.
func (w world) expectRound(l leader, want ...string) {
	w.Helper()
	var got []string
	for _, b := l.nextDue(); b != nil && len(got) <= len(want); _, b = l.nextDue() {
		got = append(got, b.targets[0].name())
		w.succeed(b.targets[0].name())
	}
	if !slices.Equal(got, want) {
		w.Errorf("got the backups %v, want %v", got, want)
	}
}

func TestStateFollowsTheDataOnceIfItHasChanged(t *testing.T) {
	for name, change := range map[string]fsm.Command{
		"manifest": {ApplyManifest: &fsm.ApplyManifest{Spec: sup.Spec{Name: "blog"}.WithDefaults()}},
		"secret":   {PutSecret: &fsm.PutSecret{Name: "key", Value: []byte("new")}},
		"token":    {ChangeTokens: &fsm.ChangeTokens{Import: []fsm.Token{{Name: "a", Role: sup.RoleAdmin, SHA256: strings.Repeat("0", 64)}}}},
		"binding":  {BindVolume: &fsm.BindVolume{Volume: fsm.Volume{Key: keyOf("shop/gone")}}},
		"stop":     {StopChild: &fsm.StopChild{Key: keyOf("shop/db")}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, "db data")
			l := w.workingLeader()
			w.bind("shop/data", "n1", "a")
			w.expectRound(l, "shop/data", "state", "prune")
			w.do(change)
			w.expectRound(l)
			w.succeed("shop/data")
			w.expectRound(l, "state")
			w.succeed("shop/data")
			w.expectRound(l)
		})
	}
}

func TestNotificationDoesNotOutdateTheStateBackup(t *testing.T) {
	w := newWorld(t, "db data")
	before := contentsOf(w.State)
	w.do(fsm.Command{PutSecret: &fsm.PutSecret{Name: secret.NotifyPosted, Value: []byte("[]")}})
	if w.State.Secret(secret.NotifyPosted) == nil {
		t.Fatal("the record was not stored")
	}
	if contentsOf(w.State) != before {
		t.Error("the record of the posted problems changed the digest")
	}
}

func TestOrphanedVolumeGetsOneFinalBackup(t *testing.T) {
	w := newWorld(t, "db data")
	l := w.workingLeader()
	w.bind("shop/data", "n1", "a")
	w.expectRound(l, "shop/data", "state", "prune")
	w.do(fsm.Command{StopSupervisor: &fsm.StopSupervisor{Name: "shop"}}) // it has never run, so it keeps no manifest
	w.expectRound(l, "shop/data", "state")
	later := time.Now().AddDate(1, 0, 0)
	if v := w.target("shop/data"); v.isDue(later) || v.isOverdue(later) || v.policy.Keep.Std() != 48*time.Hour {
		t.Errorf("got %+v", v)
	}
	w.bind("shop/data", "n1", "a") // a use changes the version too
	w.expectRound(l, "shop/data")
}

func TestLongPauseIsRetriedOnce(t *testing.T) {
	v := target{policy: sup.BackupPolicy{Every: sup.Of(defaultEvery)}}
	for range 2 {
		for i, wait := range []time.Duration{longPauseRetry, defaultEvery, defaultEvery} {
			v.record = v.failed(volumes.Failure{LongPause: true}, noon)
			if v.isDue(noon.Add(wait-1)) || !v.isDue(noon.Add(wait)) {
				t.Errorf("pause %d is retried after %s, want %s", i+1, v.retryDelay(), wait)
			}
		}
		v.policy.MaxPause += sup.Of(time.Minute)
		if !v.isDue(noon) {
			t.Error("a changed policy is not tried at once")
		}
	}
}

func TestMethodPostgresNeedsVersion7(t *testing.T) {
	for method, want := range map[sup.BackupMethod]int{sup.BackupPostgres: 7, sup.BackupPause: 6} {
		policy := sup.BackupPolicy{Method: method}
		manifest, _ := format.Needs(sup.Spec{Backups: map[sup.ChildID]sup.BackupPolicy{"data": policy}})
		call, _ := format.Needs(volumes.Source{Policy: policy})
		if manifest != want || max(call, 6) != want {
			t.Errorf("%s: a manifest needs version %d, and a call %d", method, manifest, call)
		}
	}
}

func TestNextLeaderStartsTheChildrenOfARestore(t *testing.T) {
	w, db, idle := newWorld(t, "db data", "idle data"), keyOf("shop/db"), keyOf("shop/idle")
	stop := func(k sup.Key) { w.do(fsm.Command{StopChild: &fsm.StopChild{Key: k}}) }
	expect.NoError(t, w.workingLeader().recordStopped(t.Context(), []sup.Key{db, keyOf("gone/db")}, nil))
	stop(db)
	stop(idle)
	expect.NoError(t, w.workingLeader().finishRestore(t.Context()))
	if left := w.Backup(fsm.RestoreBackup).Stopped; w.Child(db).Halted || !w.Child(idle).Halted || len(left) > 0 {
		t.Errorf("db is %+v, idle is %+v, and the record has %v", w.Child(db), w.Child(idle), left)
	}
}

func TestChildThatARestoreLeavesStoppedIsAProblem(t *testing.T) {
	w, db := newWorld(t, "db data"), keyOf("shop/db")
	l := w.workingLeader()
	expectProblems := func(want int) {
		t.Helper()
		if found := l.strandedChildren(w.State); len(found) != want {
			t.Errorf("got %v, want %d problems", found, want)
		}
	}
	expect.NoError(t, l.recordStopped(t.Context(), []sup.Key{db}, nil))
	expectProblems(0)
	l.progress.Store(&sup.RestoreProgress{})
	w.do(fsm.Command{StopChild: &fsm.StopChild{Key: db}})
	expectProblems(0)
	l.progress.Store(nil)
	expectProblems(1)
	expect.NoError(t, l.finishRestore(t.Context()))
	expectProblems(0)
}

// damagedRestic has two snapshots, of which the first has expired. Its check prints the file $0.errors.
const damagedRestic = `echo $1 >> "$0.calls"
case $1 in
check) [ ! -s "$0.errors" ] || { cat "$0.errors"; echo Fatal: repository contains errors; exit 1; } >&2;;
list) echo aaaaaaaa bbbbbbbb;;
snapshots) echo '[{"id": "aaaaaaaa", "tree": "11111111", "tags": ["supnode", "run=a", "time=1", "cluster=c"]}'
	[ -e "$0.unreadable" ] || echo ', {"id": "bbbbbbbb", "tree": "22222222"}'; echo ']'
esac`

func TestDamageIsRepairedAndStopsTheDeletion(t *testing.T) {
	_, files := fakeRestic(t, damagedRestic)
	w := newWorld(t, "db data")
	l := w.workingLeader()
	w.bind("shop/data", "n1", "a")
	w.succeed("shop/data", "state")
	prune := func(errors, called, notCalled string) sup.BackupStatus {
		t.Helper()
		expect.NoError(t, os.WriteFile(files+".errors", []byte(errors), 0o600))
		expect.NoError(t, os.RemoveAll(files+".calls"))
		status, _ := l.runNow(t.Context(), "prune")
		if calls, _ := os.ReadFile(files + ".calls"); !strings.Contains(string(calls), called) || strings.Contains(string(calls), notCalled) {
			t.Errorf("with the errors %q, the calls were %q", errors, calls)
		}
		return status
	}
	for _, c := range []struct{ tree, broken, again string }{
		{"11111111", "aaaaaaaa", "shop/data state"}, {"11111111", "aaaaaaaa", ""}, {"22222222", "bbbbbbbb", "shop/data state"},
	} {
		status := prune("error for tree "+c.tree+":\n", "rebuild-index", "forget")
		if found := problemsOf(status)[health.BackupDamaged]; len(found) != 1 || !strings.Contains(found[0].Detail, c.broken) {
			t.Errorf("got the problems %v", found)
		}
		w.expectRound(l, strings.Fields(c.again)...)
	}
	if status := prune("", "forget", "rebuild-index"); status.Damage != "" {
		t.Errorf("the damage remains: %s", status.Damage)
	}
	expect.NoError(t, os.WriteFile(files+".unreadable", nil, 0o600))
	if status := prune("", "snapshots", "forget"); !strings.Contains(status.Warning, "bbbbbbbb") {
		t.Errorf("got %+v", status)
	}
}

func TestRepositoryIsOnlyCheckedWithoutAnAgreedTime(t *testing.T) {
	_, files := fakeRestic(t, damagedRestic)
	w := newWorld(t, "db data")
	l, server := w.leader()
	l.server = workingServer{server, w}
	for _, disagrees := range []bool{true, false} {
		server.disagrees = disagrees
		_, err := l.runNow(t.Context(), "prune")
		expect.NoError(t, err)
		calls, _ := os.ReadFile(files + ".calls")
		if !strings.Contains(string(calls), "check") || strings.Contains(string(calls), "forget") == disagrees {
			t.Errorf("with disagreement = %t, the calls were %q", disagrees, calls)
		}
	}
}

func TestInterruptedCheckStaysDue(t *testing.T) {
	w := newWorld(t)
	l := w.workingLeader()
	w.succeed("state", "prune")
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	err := l.perform(ctx, repository{}, batchOf(w.State, w.target("prune"), nil))
	if _, b := l.nextDue(); err == nil || b == nil || b.targets[0].name() != "prune" {
		t.Errorf("got %v, and %+v is due", err, b)
	}
}

func TestListingSurvivesResticThatFailsAtASnapshot(t *testing.T) {
	r, _ := fakeRestic(t, `case $* in
list*) echo aaaaaaaa bbbbbbbb;;
"snapshots aaaaaaaa --"*) echo '[{"id": "aaaaaaaa"}]';;
*) echo failed to load snapshot bbbbbbbb >&2; exit 1
esac`)
	if found, err := r.snapshots(t.Context()); err != nil || len(found.snapshots) != 1 || fmt.Sprint(found.unreadable) != "[bbbbbbbb]" {
		t.Errorf("got %+v, %v", found, err)
	}
}

func TestDownloadFromSilentStorageIsGivenUp(t *testing.T) {
	r, _ := fakeRestic(t, `echo half; exec sleep 1000`)
	_, err := r.run(t.Context(), call{args: []string{"dump"}, idle: 50 * time.Millisecond, downloads: true, output: io.Discard})
	if !strings.Contains(fmt.Sprint(err), "made no progress") {
		t.Errorf("got %v", err)
	}
}
