package identity

import (
	"maps"
	"slices"
)

// formerBucket holds the IDs of the clusters that the node left or replaced through a recovery.
var formerBucket = []byte("former")

// ancestorsBucket holds the ancestors that servers have reported for the node's cluster.
var ancestorsBucket = []byte("ancestors")

// MoveTo moves the node to the recovered successor of its cluster.
func (i *Identity) MoveTo(cluster string) error {
	if was := i.Cluster(); was != "" && was != cluster {
		if err := i.AddFormer(was); err != nil {
			return err
		}
	}
	return i.SwitchTo(cluster)
}

// SwitchTo moves the node to a cluster that does not descend from its current one.
func (i *Identity) SwitchTo(cluster string) error {
	return i.update(func(r *record) error { r.Cluster = cluster; return nil })
}

// AddFormer records that a recovery has replaced cluster.
func (i *Identity) AddFormer(cluster string) error { return i.addTo(formerBucket, cluster) }

// Former returns the clusters for which WasIn reports true.
func (i *Identity) Former() (clusters []string) {
	return slices.Sorted(maps.Keys(i.entries(formerBucket)))
}

// WasIn reports whether the node left or replaced cluster through a recovery.
func (i *Identity) WasIn(cluster string) bool { return i.value(formerBucket, cluster) != "" }

// AddAncestor records that the node's cluster descends from cluster by recovery.
func (i *Identity) AddAncestor(cluster string) error { return i.addTo(ancestorsBucket, cluster) }

// HasAncestor reports whether the node's cluster is known to descend from cluster.
func (i *Identity) HasAncestor(cluster string) bool {
	return i.WasIn(cluster) || i.value(ancestorsBucket, cluster) != ""
}

func (i *Identity) addTo(set []byte, cluster string) error {
	if i.value(set, cluster) != "" {
		return nil
	}
	return i.put(set, cluster, "recovered")
}
