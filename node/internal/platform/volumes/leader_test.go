package volumes

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/service"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// world is a state with the node n1, on which children are placed at once.
type world struct {
	*testing.T
	*fsm.State
}

func newWorld(t *testing.T) world { return newWorldOf(t, format.Version) }

func newWorldOf(t *testing.T, version int) world {
	w := world{t, fsm.New()}
	w.do(fsm.Command{Bootstrap: &fsm.Bootstrap{Cluster: "c", Version: version, Settings: fsm.Settings{HeartbeatInterval: 500e6, LeaseTTL: 3e9}}},
		fsm.Command{Establish: &fsm.Establish{Term: 2, Leader: "n1"}},
		fsm.Command{Register: &fsm.Register{Node: "n1", ID: "id", Addr: "127.0.0.1:7101", Voter: true, Level: format.Version, Behaviors: []string{"exec"}}})
	return w
}

func (w world) do(commands ...fsm.Command) {
	w.Helper()
	e := fsm.Entry{Commands: commands}
	for range 2 {
		for _, result := range w.Apply(w.Index()+1, e).Results {
			if result.Problem != nil {
				w.Fatal(result.Problem)
			}
		}
		e = fsm.Entry{}
		for c := range w.Wanting() {
			e.Placements = append(e.Placements, fsm.Placement{Key: c.Key, Node: "n1", Session: w.Node("n1").Session})
		}
	}
}

// apply submits a manifest whose children, except idle, use the volume data, without the checks of admission.
func (w world) apply(ids ...sup.ChildID) {
	spec := sup.Spec{Name: "app"}
	for _, id := range ids {
		args := sup.ExecArgs{Command: string(id)}
		if id != "idle" {
			args.Volumes = []string{"data"}
		}
		spec.Children = append(spec.Children, sup.ChildSpec{ID: id, Behavior: sup.ExecBehavior, Args: sup.Args(args)})
	}
	w.do(fsm.Command{ApplyManifest: &fsm.ApplyManifest{Spec: spec.WithDefaults()}})
}

func (w world) report(id sup.ChildID, kind fsm.ReportKind) {
	c := w.Child(sup.Key{Supervisor: "app", Child: id})
	w.do(fsm.Command{Report: &fsm.Report{Key: c.Key, Inc: c.Inc, Kind: kind, Reason: sup.ExitShutdown}})
}

// refusal returns why a child cannot open its volumes, given the reply of n1 to a survey.
func (w world) refusal(id sup.ChildID, survey *surveyReply) string {
	c := w.Child(sup.Key{Supervisor: "app", Child: id})
	reply, err := newCensus([]*fsm.Node{w.Node("n1")}, []*surveyReply{survey}).decide(w.State, openRequest{User: c.Key, Inc: c.Inc, Node: c.Node})
	if err != nil {
		return err.Error()
	}
	return reply.Wait
}

// Each commit of an open changes the volume's version, which fails an import that is in progress.
func TestMissingCopyIsNotOpened(t *testing.T) {
	w := newWorld(t)
	w.do(fsm.Command{BindVolume: &fsm.BindVolume{Volume: fsm.Volume{Key: data, Node: "n1", Copy: "aaaaaaaaaaaa"}}})
	w.apply("db")
	db := w.Child(sup.Key{Supervisor: "app", Child: "db"})
	c, q := newCensus([]*fsm.Node{w.Node("n1")}, []*surveyReply{{}}), openRequest{User: db.Key, Inc: db.Inc, Node: db.Node}
	if reply, err := c.decide(w.State, q); len(reply.Bound) != 1 {
		t.Errorf("a copy that was bound during the survey is refused: %v", err)
	}
	c.records = w.Volumes("app")
	if reply, err := c.decide(w.State, q); len(reply.Bound) > 0 || !strings.Contains(fmt.Sprint(err), "is missing on n1") {
		t.Errorf("got %+v, %v", reply, err)
	}
}

func TestRenamedUserWaitsForTheOldOne(t *testing.T) {
	w := newWorldOf(t, 11) // later versions stop db first
	w.apply("idle", "db")
	w.report("db", fsm.ReportRunning)
	w.report("idle", fsm.ReportRunning)
	w.apply("idle", "db", "backup")
	if why := w.refusal("backup", &surveyReply{}); why != "" {
		t.Errorf("a second user is refused: %s", why)
	}
	w.report("backup", fsm.ReportRunning)
	w.apply("pg", "backup") // the rollout pairs pg with idle, and removes db later
	w.report("idle", fsm.ReportEnded)
	for id, other := range map[sup.ChildID]string{"pg": "app/db", "db": "app/pg"} {
		if why := w.refusal(id, &surveyReply{}); !strings.Contains(why, other+" still has it") {
			t.Errorf("%s: %q", id, why)
		}
	}
}

func TestHiddenCopyDoesNotBecomeAnEmptyVolume(t *testing.T) {
	w := newWorld(t)
	w.apply("db")
	const id = "aaaaaaaaaaaa"
	for _, c := range []struct{ dir, link, want string }{
		{dir: "lost+found/app/data/" + id},
		{dir: "old/app/data/" + id, want: "if the node was renamed"},
		{dir: "old/app/data/" + id + ".retired", want: "if the node was renamed"},
		{dir: "disk.2/data/" + id, link: "disk.2", want: "adopted"},
		{link: "unmounted", want: "cannot read"},
	} {
		s := newStore(t.TempDir(), "n1")
		must(t, os.MkdirAll(filepath.Join(s.root, c.dir), 0o700), os.Mkdir(s.path(), 0o700))
		if c.link != "" {
			must(t, os.Symlink(filepath.Join(s.root, c.link), s.path("app")))
		}
		if why := w.refusal("db", new(s.survey(surveyRequest{}))); !strings.Contains(why, c.want) || (why == "") != (c.want == "") {
			t.Errorf("%+v: %q", c, why)
		}
	}
	if why := w.refusal("db", nil); !strings.Contains(why, "does not answer") {
		t.Errorf("a silent node: %q", why)
	}
}

func TestStagedIDsAreValidated(t *testing.T) {
	for _, id := range []string{"", "../x", "aaaaaaaaaaaa.retired"} {
		_, err := new(leader).openVolumes(t.Context(), openRequest{Staged: []fsm.Volume{{Key: data, Copy: id}}})
		if !strings.Contains(fmt.Sprint(err), "is not the ID of a copy") {
			t.Errorf("%q: %v", id, err)
		}
	}
}

// currentServer leads with a state that is always current.
type currentServer struct {
	service.Server
	state *fsm.State
}

func (s currentServer) View(read func(*fsm.State))  { read(s.state) }
func (currentServer) Barrier(context.Context) error { return nil }

// A node opens its port before it registers its methods, and keeps its session in a restart in place.
func TestStartingNodeDoesNotCountAsEmpty(t *testing.T) {
	port, err := rpc.Open(rpc.Config{Node: "n1", Listen: "127.0.0.1:0", Logger: hclog.NewNullLogger()})
	must(t, err)
	defer port.Close()
	w := world{t, fsm.New()}
	w.do(fsm.Command{Bootstrap: &fsm.Bootstrap{Cluster: "c", Version: format.Version, Settings: fsm.Settings{HeartbeatInterval: 500e6, LeaseTTL: 3e9}}},
		fsm.Command{Register: &fsm.Register{Node: "n1", ID: "id", Addr: port.Advertise(), Voter: true, Level: format.Version}})
	s := New(&service.Host{Peers: &peers.Client{Name: "n1", Port: port}, Log: hclog.NewNullLogger()}, "")
	c, err := leader{s, currentServer{state: w.State}}.survey(t.Context(), surveyRequest{})
	must(t, err)
	if c.answered["n1"] {
		t.Error("a node that lacks the method counts as having no copies")
	}
}

func TestOnlyVolumesOfPlacedChildrenAreInUse(t *testing.T) {
	w := newWorld(t)
	for _, k := range []sup.Key{data, {Supervisor: "app", Child: "spare"}, {Supervisor: "gone", Child: "data"}} {
		w.do(fsm.Command{BindVolume: &fsm.BindVolume{Volume: fsm.Volume{Key: k, Node: "n1", Copy: "aaaaaaaaaaaa"}}})
	}
	w.apply("db")
	if used := volumesInUse(w.State); len(used) != 1 || used[0].Key != data {
		t.Errorf("got %+v", used)
	}
}
