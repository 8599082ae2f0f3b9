package fsm

import (
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

func TestLostServerHidesVolumesUntilItIsRemoved(t *testing.T) {
	s := newWorldOf(t, format.Version).s
	s.former = []Former{{Cluster: "old", Lost: []sup.NodeName{"n8", "n9"}}}
	s.Apply(s.index+1, Entry{Commands: []Command{{Request: &Request{Key: "k"}, ForgetNode: &ForgetNode{Node: "n8"}}}})
	if got := s.MayHideVolumes(); !slices.Equal(got, []sup.NodeName{"n9"}) {
		t.Errorf("the nodes that may hide volumes are %v", got)
	}
}

func TestVolumeRecordsTheUseAndRetirementOfCopies(t *testing.T) {
	s, k := newWorldOf(t, format.Version).s, VolumeKey("app", "data")
	bind := func(id string, retired ...string) uint64 {
		v := Volume{Key: k, Node: "n1", Copy: id, Retired: retired, Version: s.Volume(k).Version, Used: 99}
		s.Apply(s.index+1, Entry{Commands: []Command{{BindVolume: &BindVolume{Volume: v}}}})
		return s.Volume(k).Version
	}
	use := func(id string, at, want int64) {
		t.Helper()
		version := s.Volume(k).Version
		s.Apply(s.index+1, Entry{Commands: []Command{{RecordVolumeUse: &RecordVolumeUse{[]Volume{{Key: k, Node: "n1", Copy: id, Used: at}}}}}})
		if v := s.Volume(k); v.Used != want || v.Version != version {
			t.Errorf("after a use of %s at %d, the record is %+v, want the use %d and the version %d", id, at, v, want, version)
		}
	}
	bind("a")
	use("a", 5, 5)
	use("a", 4, 5)
	moved := bind("b")
	use("a", 6, 0)
	use("b", 3, 3)
	removed := bind("b", "stray", "a")
	switch v := s.Volume(k); {
	case v.Used != 3:
		t.Errorf("the volume was last used at %d, want 3", v.Used)
	case v.RetiredAt["a"] != moved || v.RetiredAt["stray"] != removed:
		t.Errorf("the copies were retired at %v, want a at %d and stray at %d", v.RetiredAt, moved, removed)
	}
}

func TestNodeWithVolumeIsRemovedOnlyWhenConfirmed(t *testing.T) {
	for version, guarded := range map[int]bool{5: false, format.Version: true} {
		s := newWorldOf(t, version).s
		s.former = []Former{{Cluster: "old", Lost: []sup.NodeName{"n8"}}}
		results := s.Apply(s.index+1, Entry{Commands: []Command{
			{BindVolume: &BindVolume{Volume: Volume{Key: VolumeKey("app", "data"), Node: "n8", Copy: "a"}}},
			{ForgetNode: &ForgetNode{Node: "n8"}},
			{ForgetNode: &ForgetNode{Node: "n8", WithVolumes: true}},
		}}).Results
		switch p := results[1].Problem; {
		case (p != nil) != guarded:
			t.Errorf("version %d: forgetting a node with a volume: got the problem %v, want refused = %t",
				version, p, guarded)
		case guarded && (!strings.Contains(p.Detail, "app/data") || results[2].Status != OK):
			t.Errorf("version %d: got %q and then %+v, want a refusal that names app/data and then success with WithVolumes",
				version, p.Detail, results[2])
		}
	}
}
