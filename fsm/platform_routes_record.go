package fsm

import sup "github.com/supnode/supnode/supervisor"

// SetMaintenance begins, changes or ends the maintenance of a top-level supervisor.
type SetMaintenance struct {
	Name    sup.Name      `cbor:"1,keyasint"`
	Off     bool          `cbor:"2,keyasint,omitempty"`
	Message string        `cbor:"3,keyasint,omitempty"`
	Allow   sup.AllowList `cbor:"4,keyasint,omitempty"`
}

// Maintenance is the stored form of sup.Maintenance. It is immutable.
type Maintenance struct {
	Message string        `cbor:"1,keyasint,omitempty"`
	Allow   sup.AllowList `cbor:"2,keyasint,omitempty"`
	Since   int64         `cbor:"3,keyasint,omitempty"` // wall time, Unix ns
}

// keptRoute is a route of a stopped tree. It is immutable.
type keptRoute struct {
	Owner   sup.Key    `cbor:"1,keyasint"`
	Route   *sup.Route `cbor:"2,keyasint"`
	Claimed []string   `cbor:"3,keyasint,omitempty"` // the hosts that another tree has taken over
}
