package volumes

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/test/machine"
)

func TestFullDiskAllowsAStartAndARemoval(t *testing.T) {
	s := newStore(machine.MountTmpfs(t, t.TempDir(), "size=1m,nr_inodes=30"), "n1")
	old, current := stageAt(t, s, 1), stageAt(t, s, 1)
	for i := 0; os.WriteFile(filepath.Join(s.root, fmt.Sprint(i)), nil, 0o600) == nil; i++ {
	}
	v := fsm.Volume{Key: data, Node: "n1", Copy: current, Retired: []string{old}, Version: 2}
	if dir, err := s.follow(v, override{use: true}); dir == "" {
		t.Fatalf("the current copy cannot be used: %v", err)
	}
	_, err := s.follow(v, override{Delete: old})
	must(t, err, s.emptyTrash(), os.Mkdir(filepath.Join(s.root, "room"), 0o700))
}
