package view

import (
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/peers"
)

// Two sections also travel on their own: the services in a handover, and the token mode when the leader
// asks the nodes whether they have learned of a change of the tokens.

// TableVersion is the head of a Table.
type TableVersion struct {
	Gen   uint64 `cbor:"1,keyasint"`
	Index uint64 `cbor:"2,keyasint"`
}

// Table is the section of services in the handover of a restart in place.
type Table struct {
	Version  TableVersion  `cbor:"1,keyasint"`
	Services *fsm.Services `cbor:"2,keyasint,omitempty"`
}

// Table returns the section of services.
func (v *View) Table() Table {
	return Table{TableVersion(v.Services.Head.Stamp), &v.Services.Content}
}

// MergeTable takes the services of a table if they are newer, and settles the view.
func (h *Holder) MergeTable(t Table) {
	if now := h.Load(); t.Services != nil && t.Version.Index > 0 {
		services := withContent(&now.Services, Stamp{t.Version.Gen, t.Version.Index}, *t.Services)
		h.merge(&View{Cluster: now.Cluster, Services: services}, false)
	}
	h.settle()
}

// TokenState returns the token mode. Its Cluster is empty if the mode is unknown.
func (v *View) TokenState() (t peers.TokenState) {
	if v.TokenMode.Known() {
		t.Cluster, t.Index = v.Cluster, v.TokenMode.Content
	}
	for _, s := range v.Servers.Content {
		if s.Admin != "" {
			t.Servers = append(t.Servers, peers.Referral(s.Name, s.Admin, s.Addr))
		}
	}
	return t
}

// MergeTokenState takes the token mode that a leader has sent.
func (h *Holder) MergeTokenState(t peers.TokenState) {
	h.merge(&View{Cluster: t.Cluster, TokenMode: newSection(Stamp{Index: t.Index}, t.Index)}, true)
}
