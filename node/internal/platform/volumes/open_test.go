package volumes

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/guardian"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/machine"
)

// container returns a user whose image has the given directory at the volume's path.
func container(from string, uid int) guardian.VolumeUser {
	return guardian.VolumeUser{Initial: func(sup.ChildID) (string, int, int, error) { return from, uid, uid, nil }}
}

// create makes a volume as its first user does. The function opens it for another, on a restarted node.
func create(t *testing.T, first guardian.VolumeUser) (dir string, open func(guardian.VolumeUser)) {
	root := t.TempDir()
	id, _, err := newStore(root, "n1").stage(fsm.Volume{Key: data}, func(dir string) error { return initialize(first, data.Child, dir) })
	must(t, err)
	open = func(u guardian.VolumeUser) {
		t.Helper()
		dirs, err := newStore(root, "n1").open(u, []fsm.Volume{{Key: data, Node: "n1", Copy: id, Version: 1}})
		must(t, err)
		dir = dirs[data.Child]
	}
	open(first)
	return dir, open
}

func wantOwner(t *testing.T, dir string, want int, mode os.FileMode) {
	t.Helper()
	info, err := os.Stat(dir)
	must(t, err)
	if uid, _ := ownerOf(info); uid != want || info.Mode().Perm() != mode {
		t.Errorf("%s belongs to %d and has mode %v, want %d and %v", dir, uid, info.Mode(), want, mode)
	}
}

func TestInterruptedInitialFilesAreCompleted(t *testing.T) {
	dir, open := create(t, container("", -1))
	initial := dir + initialSuffix
	write := func(dir, name, text string) error { return os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600) }
	must(t, os.Mkdir(initial, 0o700), write(dir, "moved", "image"), write(initial, "left", "image"), write(initial, "own", "image"), write(dir, "own", "user"))
	open(container("", -1))
	for name, want := range map[string]string{"moved": "image", "left": "image", "own": "user"} {
		if got, err := os.ReadFile(filepath.Join(dir, name)); string(got) != want {
			t.Errorf("%s is %q, want %q: %v", name, got, want, err)
		}
	}
	wantOwner(t, dir, os.Geteuid(), 0o700)
	must(t, newStore(filepath.Join(dir, "../../../.."), "n1").emptyTrash())
	if left, _ := os.ReadDir(filepath.Dir(dir)); len(left) != 2 { // the copy and its last use
		t.Errorf("the volume's directory has %v", left)
	}
}

func TestOwnersOfVolumes(t *testing.T) {
	machine.NeedOtherUsers(t)
	dir, open := create(t, container("", -1)) // it mounts the volume read-only
	wantOwner(t, filepath.Dir(dir), 0, 0o700)
	open(container("", 999))
	open(container("", 998))
	wantOwner(t, dir, 999, 0o755)

	image, other := t.TempDir(), t.TempDir()
	must(t, os.Chmod(image, 0o755), os.Chown(image, 70, 70), os.Chmod(other, 0o700))
	open(container(image, 0))
	open(container(other, 0))
	wantOwner(t, dir, 70, 0o755)

	wantOwner(t, filepath.Dir(dir), 0, 0o700)
	open(guardian.VolumeUser{UID: 70})
	wantOwner(t, filepath.Dir(dir), 0, 0o711)
}

// scriptedLeader answers each openRequest from the current record.
type scriptedLeader struct {
	record fsm.Volume
}

func (l *scriptedLeader) Call(context.Context, openRequest) (openReply, error) {
	if l.record.Copy == "" {
		return openReply{Stage: []fsm.Volume{l.record}}, nil
	}
	return openReply{Bound: []fsm.Volume{l.record}}, nil
}

func TestSlowerOfTwoFirstUsersGetsTheCopyOfTheFaster(t *testing.T) {
	leader := &scriptedLeader{record: fsm.Volume{Key: data}}
	s := New(&service.Host{Peers: &peers.Client{Name: "n1"}, Log: hclog.NewNullLogger()}, t.TempDir())
	s.open.Call = leader.Call
	s.peers.SetLease(fsm.Lease{})
	faster := stageAt(t, s.store, 0)
	slower := guardian.VolumeUser{Initial: func(sup.ChildID) (string, int, int, error) {
		leader.record = fsm.Volume{Key: data, Node: "n1", Copy: faster, Version: 1}
		_, err := s.store.locate(leader.record)
		return "", -1, -1, err
	}}
	if dirs, err := s.Open(t.Context(), slower); err != nil || filepath.Base(dirs[data.Child]) != faster {
		t.Errorf("got %v, %v; want copy %s", dirs, err, faster)
	}
}
