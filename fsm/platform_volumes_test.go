package fsm

import (
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/format"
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
	if v := s.Volume(k); v.Used != 3 || v.RetiredAt["a"] != moved || v.RetiredAt["stray"] != removed {
		t.Errorf("got %+v, want a retired at %d and stray at %d", v, moved, removed)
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
		if p := results[1].Problem; (p != nil) != guarded || guarded && (!strings.Contains(p.Detail, "app/data") || results[2].Status != OK) {
			t.Errorf("version %d: got %+v", version, results)
		}
	}
}
