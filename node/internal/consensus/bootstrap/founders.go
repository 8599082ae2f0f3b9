package bootstrap

import (
	"maps"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/node/internal/consensus/replica"
	"github.com/supnode/supnode/node/internal/peers"
	sup "github.com/supnode/supnode/supervisor"
)

// Founders maps the initial voters to the UUIDs of their data directories. The first release
// reports no UUID; if any founder runs it, all Raft IDs are bare names.
type Founders map[sup.NodeName]string

// ID returns the Raft ID of a founder.
func (f Founders) ID(name sup.NodeName) raft.ServerID {
	for _, disk := range f {
		if disk == "" {
			return peers.ServerID(name, "")
		}
	}
	return peers.ServerID(name, f[name])
}

// Configuration returns the initial Raft configuration, which is identical on all founders. If f is
// empty, it uses the configured names.
func (f Founders) Configuration(configured []sup.NodeName) (conf raft.Configuration) {
	names := slices.Sorted(maps.Keys(f))
	if len(f) == 0 {
		names = configured
	}
	for _, name := range names {
		id := f.ID(name)
		conf.Servers = append(conf.Servers, raft.Server{ID: id, Address: raft.ServerAddress(id)})
	}
	return conf
}

var foundersKey = []byte("Founders")

// SaveFounders persists f.
func SaveFounders(to raft.StableStore, f Founders) error { return replica.Save(to, foundersKey, f) }

// LoadFounders returns the persisted founders, or nil.
func LoadFounders(from raft.StableStore) (f Founders, err error) {
	_, err = replica.Load(from, foundersKey, &f)
	return f, err
}
