package backup

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

// world is a state with the node n1, which reports no copies.
type world struct {
	*testing.T
	*fsm.State
}

// newWorld starts the manifest shop. Each child is given as its ID, followed by its volumes.
func newWorld(t *testing.T, children ...string) world {
	spec := sup.Spec{Name: "shop"}
	for _, child := range children {
		words := strings.Fields(child)
		spec.Children = append(spec.Children, sup.ChildSpec{
			ID: sup.ChildID(words[0]), Behavior: sup.ExecBehavior, Args: sup.Args(sup.ExecArgs{Command: "run", Volumes: words[1:]}),
		})
	}
	w := world{t, fsm.New()}
	w.do(fsm.Command{Bootstrap: &fsm.Bootstrap{Cluster: "c", Version: format.Version, Settings: fsm.Settings{HeartbeatInterval: 500e6, LeaseTTL: 3e9}}},
		fsm.Command{Establish: &fsm.Establish{Term: 2, Leader: "n1"}},
		fsm.Command{Register: &fsm.Register{Node: "n1", ID: "id", Addr: "127.0.0.1:7101", Voter: true, Level: format.Version, Behaviors: []string{"exec"}}},
		fsm.Command{ApplyManifest: &fsm.ApplyManifest{Spec: spec.WithDefaults()}})
	return w
}

func (w world) do(commands ...fsm.Command) {
	w.Helper()
	for _, result := range w.Apply(w.Index()+1, fsm.Entry{Commands: commands}).Results {
		if result.Problem != nil {
			w.Fatal(result.Problem)
		}
	}
}

func (w world) bind(name string, node sup.NodeName, copyID string) {
	v := w.Volume(keyOf(name))
	v.Node, v.Copy = node, copyID
	w.do(fsm.Command{BindVolume: &fsm.BindVolume{Volume: v}})
}

// restoreAll plans a restore of all volumes to n1, and returns their names too.
func (w world) restoreAll(runs ...[]snapshot) (p *planner, names []string, err error) {
	p = &planner{request: sup.RestoreRequest{All: true, Node: "n1"}, catalog: newCatalog(slices.Concat(runs...))}
	err = p.plan(w.State)
	for _, v := range p.Volumes {
		names = append(names, v.Backup.Name)
	}
	return p, names, err
}

func TestRestoreStartsChildrenInManifestOrder(t *testing.T) {
	p, _, err := newWorld(t, "db pgdata", "web media").restoreAll(saved(1, "a", "shop/media"), saved(2, "b", "shop/pgdata"))
	if want := []string{"shop/db", "shop/web"}; err != nil || !slices.Equal(p.Children, want) {
		t.Errorf("got %v, %v, want %v", p.Children, err, want)
	}
}

// If one of the volumes were restored, db would be started with the others empty.
func TestVolumesOfChildAreLeftOutTogether(t *testing.T) {
	_, names, err := newWorld(t, "db a b c").restoreAll(saved(1, "a", "shop/a"), saved(2, "b", "shop/b"), saved(3, "empty", "shop/c"), saved(4, "c", "shop/c"))
	if len(names) > 0 || !strings.Contains(fmt.Sprint(err), "began empty") {
		t.Errorf("got %v, %v", names, err)
	}
}

func TestRestoreOfAllLeavesOutDeletedVolumes(t *testing.T) {
	w := newWorld(t, "db pgdata")
	w.bind("shop/gone", "n1", "a")
	w.bind("shop/gone", "", "")
	p, names, err := w.restoreAll(saved(1, "a", "shop/gone"), saved(2, "b", "shop/pgdata"))
	if err != nil || !slices.Equal(names, []string{"shop/pgdata"}) || !strings.Contains(fmt.Sprint(p.Warnings), "shop/gone was deleted") {
		t.Errorf("got %v, %v, %v", names, p.Warnings, err)
	}
}

// A node that is slow to list its copies has not lost them.
func TestRestoreOfAllLeavesOutVolumesOfRunningChildren(t *testing.T) {
	w, db := newWorld(t, "db pgdata"), keyOf("shop/db")
	w.bind("shop/pgdata", "n1", "a")
	w.Apply(w.Index()+1, fsm.Entry{Placements: []fsm.Placement{{Key: db, Node: "n1", Session: w.Node("n1").Session}}})
	if _, names, err := w.restoreAll(saved(1, "a", "shop/pgdata")); len(names) != 1 || err != nil {
		t.Errorf("while db is starting: got %v, %v", names, err)
	}
	w.do(fsm.Command{Report: &fsm.Report{Key: db, Inc: w.Child(db).Inc, Kind: fsm.ReportRunning}})
	if _, names, err := w.restoreAll(saved(1, "a", "shop/pgdata")); len(names) > 0 || !strings.Contains(fmt.Sprint(err), "shop/db is running") {
		t.Errorf("got %v, %v", names, err)
	}
}

func TestOtherVolumesAreNoNewerThanTheChosenBackup(t *testing.T) {
	p := &planner{
		request: sup.RestoreRequest{Volume: "shop/a", At: "h5", Node: "n1"},
		catalog: newCatalog(slices.Concat(saved(1, "b", "shop/b"), saved(5, "a", "shop/a"), saved(6, "b", "shop/b"))),
	}
	if err := p.plan(newWorld(t, "db a b").State); err != nil || len(p.Volumes) != 2 || p.Volumes[1].Backup.ID != "h6" {
		t.Errorf("got %+v, %v", p.Volumes, err)
	}
}

func TestRestoreWarnsOfEveryCopyThatBeganEmpty(t *testing.T) {
	for at, want := range map[string]string{
		"h2": "[backup h3 of shop/b is of a copy that began empty; the last one of the previous copy is h6]",
		"h5": "[]",
	} {
		p := &planner{
			request: sup.RestoreRequest{Volume: "shop/a", At: at, Node: "n1"},
			catalog: newCatalog(slices.Concat(saved(2, "a", "shop/a"), saved(3, "empty", "shop/b"), saved(5, "a", "shop/a"), saved(6, "b", "shop/b"))),
		}
		if err := p.plan(newWorld(t, "db a b").State); err != nil || fmt.Sprint(p.Warnings) != want {
			t.Errorf("at %s: got %q, %v", at, p.Warnings, err)
		}
	}
}

func TestAdviceForALostServerNamesDataWithoutABackup(t *testing.T) {
	w := newWorld(t, "db pgdata")
	w.bind("shop/pgdata", "n1", "a")
	if got := service.LostNodeCommands(w.State, "n1"); !strings.Contains(got, "keep the old disk") || !strings.Contains(got, "shop/pgdata") {
		t.Errorf("without a backup: %s", got)
	}
	w.do(fsm.Command{RecordBackup: &fsm.RecordBackup{Record: fsm.BackupRecord{Key: keyOf("shop/pgdata"), Last: 1}}})
	if got := service.LostNodeCommands(w.State, "n1"); strings.Contains(got, "keep the old disk") {
		t.Errorf("with a backup: %s", got)
	}
}

func TestAdviceForALostHostRemovesItAfterTheRestore(t *testing.T) {
	w := newWorld(t, "db pgdata")
	advises := func(want string) {
		t.Helper()
		if got := service.LostNodeCommands(w.State, "a1"); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
	w.do(fsm.Command{Register: &fsm.Register{Node: "a1", ID: "id2", Addr: "127.0.0.1:7102", Level: format.Version, Behaviors: []string{"exec"}}})
	w.bind("shop/pgdata", "a1", "a")
	w.bind("shop/media", "a1", "b")
	w.do(fsm.Command{NodeDown: &fsm.NodeDown{Node: "a1", Session: w.Node("a1").Session}})
	const giveUp = "`supnode nodes rm a1 --yes`, which gives up its volumes that have no backup"
	advises(giveUp)
	w.do(fsm.Command{RecordBackup: &fsm.RecordBackup{Record: fsm.BackupRecord{Key: keyOf("shop/pgdata"), Last: 1}}})
	advises("`supnode volumes restore shop/pgdata --node NODE`, then " + giveUp)
	w.do(fsm.Command{RecordBackup: &fsm.RecordBackup{Record: fsm.BackupRecord{Key: keyOf("shop/media"), Last: 1}}})
	advises("`supnode volumes restore --all --node NODE`, then `supnode nodes rm a1`")

	_, names, err := w.restoreAll(saved(1, "a", "shop/pgdata"), saved(2, "b", "shop/media"))
	if err != nil || len(names) != 2 {
		t.Fatalf("got %v, %v", names, err)
	}
	for i, name := range names {
		w.bind(name, "n1", fmt.Sprint(i))
	}
	w.do(fsm.Command{ForgetNode: &fsm.ForgetNode{Node: "a1"}})
}

func TestRestoreNamesTheJobsThatRanSinceItsBackup(t *testing.T) {
	w, job := newWorld(t, "db data"), keyOf("shop/migrate")
	run := func(k sup.Key, kind fsm.ReportKind) {
		w.Apply(w.Index()+1, fsm.Entry{Placements: []fsm.Placement{{Key: k, Node: "n1", Session: w.Node("n1").Session}}})
		report := &fsm.Report{Key: k, Inc: w.Child(k).Inc, Kind: kind, Reason: sup.ExitNormal}
		w.Apply(w.Index()+1, fsm.Entry{Wall: noon.Add(-2 * time.Hour).UnixNano(), Commands: []fsm.Command{{Report: report}}})
	}
	run(keyOf("shop/db"), fsm.ReportRunning)
	spec := sup.ChildSpec{ID: job.Child, Restart: sup.Transient, Behavior: sup.ExecBehavior, Args: sup.Args(sup.ExecArgs{Command: "run"})}
	w.do(fsm.Command{StartChild: &fsm.StartChild{Supervisor: "shop", Spec: new(spec.WithDefaults())}})
	run(job, fsm.ReportEnded)
	for hoursAgo, want := range map[int]bool{1: false, 3: true} {
		p := &planner{request: sup.RestoreRequest{Volume: "shop/data", Node: "n1"}, catalog: newCatalog(saved(hoursAgo, "a", "shop/data"))}
		err := p.plan(w.State)
		if err != nil || strings.Contains(fmt.Sprint(p.Warnings), "`supnode restart shop/migrate`") != want {
			t.Errorf("a backup of %d hours ago: got %v, %v", hoursAgo, p.Warnings, err)
		}
	}
}

func TestRestoreOfAllNamesEachVolumeThatItSkips(t *testing.T) {
	w := newWorld(t, "db pgdata", "web media", "cache dump")
	w.bind("shop/media", "n1", "a")
	w.bind("shop/dump", "n1", "b")
	intact := sup.VolumeInfo{Supervisor: "shop", Name: "dump", Node: "n1", Copy: "b", Copies: []sup.VolumeCopy{{ID: "b", Node: "n1"}}}
	for _, backups := range [][]snapshot{saved(1, "c", "shop/pgdata"), nil} {
		p := &planner{request: sup.RestoreRequest{All: true, Node: "n1"}, catalog: newCatalog(backups), volumes: []sup.VolumeInfo{intact}}
		err := p.plan(w.State)
		got := fmt.Sprint(p.Warnings)
		if err != nil || !strings.Contains(got, "shop/media is left out: it has no backup") || !strings.Contains(got, "are left out: shop/dump") {
			t.Errorf("got %s, %v", got, err)
		}
		if want := []string{"shop/media"}; !slices.Equal(p.Missing, want) {
			t.Errorf("Missing = %q, want %q", p.Missing, want)
		}
	}
}

func TestCopyReplacesOnlyVolumesOfTheTarget(t *testing.T) {
	for _, c := range []struct{ children, target, from, want string }{
		{"db pgdata wal", "shop/pgdata", "live/pgdata", "shop/pgdata shop/wal"},
		{"db pgdata", "shop/pgdata", "live/pgdata", "shop/pgdata"},
		{"db wal", "shop/wal", "live/pgdata", "shop/wal"},
		{"db pgdata wal", "new/data", "live/pgdata", "new/data"},
		{"db pgdata wal old", "shop/old", "shop/pgdata", "shop/old"},
	} {
		w := newWorld(t, c.children)
		w.bind(c.from, "n1", "a")
		app := string(keyOf(c.from).Supervisor)
		p := &planner{
			request: sup.RestoreRequest{Volume: c.target, From: c.from},
			catalog: newCatalog(saved(1, "a", app+"/pgdata", app+"/wal")),
		}
		err := p.plan(w.State)
		var replaced []string
		for _, d := range p.downloads {
			replaced = append(replaced, d.Key.String())
		}
		if got := strings.Join(replaced, " "); err != nil || got != c.want {
			t.Errorf("restoring %s from %s replaces %q, with the error %v; want %q", c.target, c.from, got, err, c.want)
		}
	}
}

func TestRestoreOfAnAppNamesItsVolumes(t *testing.T) {
	_, _, err := newCatalog(saved(1, "a", "shop/wal", "shop/pgdata", "blog/db")).choose("shop", "")
	if want := "have backups: shop/pgdata, shop/wal"; !strings.HasSuffix(fmt.Sprint(err), want) {
		t.Errorf("choose(shop) fails with %v, want %q", err, want)
	}
}
