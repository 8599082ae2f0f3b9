package fsm

import (
	"slices"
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
