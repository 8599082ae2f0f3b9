package view

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/feature"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/peers"
)

// Releases without feature.View exchange some sections through separate calls. This file translates them.

// MethodServices waits for services that are newer than the caller's: TableVersion → Table.
const MethodServices = "services"

// TableVersion is the head of a Table.
type TableVersion struct {
	Gen    uint64 `cbor:"1,keyasint"`
	Index  uint64 `cbor:"2,keyasint"`
	Digest []byte `cbor:"3,keyasint,omitempty"`
}

// Table is the section of services in MethodServices, and in the handover of a restart in place.
type Table struct {
	Version  TableVersion  `cbor:"1,keyasint"`
	Services *fsm.Services `cbor:"2,keyasint,omitempty"` // nil if the caller's table is as good
}

// Table returns the section of services.
func (v *View) Table() Table {
	at := v.Services.Head.Stamp
	return Table{TableVersion{Gen: at.Gen, Index: at.Index}, &v.Services.Content}
}

// MergeTable takes the services of a table if they are newer, and settles the view.
func (h *Holder) MergeTable(t Table) {
	if now := h.Load(); t.Services != nil && t.Version.Index > 0 {
		services := withContent(&now.Services, Stamp{t.Version.Gen, t.Version.Index}, *t.Services)
		h.merge(&View{Cluster: now.Cluster, Services: services}, false)
	}
	h.settle()
}

// ServeTable answers MethodServices. It ignores the caller's digest, which depends on its release.
func (h *Holder) ServeTable(ctx context.Context, known TableVersion) Table {
	ctx, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	hasNewerTable := func(now *Snapshot) bool {
		changed := now.Services.Head.Stamp
		changed.Index = min(changed.Index, now.ChangedAt)
		return Stamp{known.Gen, known.Index}.Before(changed)
	}
	if !h.Await(ctx, hasNewerTable) {
		return Table{Version: known}
	}
	return h.Load().Table()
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

// olderServer is what a Follower remembers between its calls to servers of an earlier release.
type olderServer struct {
	askedAt time.Time    // for the sections that have no long poll
	table   TableVersion // with the server's own digest
}

func (f *Follower) fetchFromOlder(ctx context.Context, server peers.Server, leads bool) error {
	if time.Since(f.older.askedAt) >= maxWait {
		if err := f.askOlder(ctx, server, leads); err != nil {
			return err
		}
		f.older.askedAt = time.Now()
	}
	if f.older.table.Index == 0 {
		f.older.table.Digest = []byte("unknown") // no table has this digest, so the server answers at once
	}
	call, cancel := context.WithTimeout(ctx, maxWait+f.Peers.Port.Timeout(leaderTimeout))
	defer cancel()
	var t Table
	err := f.Peers.Port.Call(call, server.Addr, server.Name, MethodServices, f.older.table, &t)
	if err != nil && !peers.IsUnsupported(err) {
		return err
	}
	f.Holder.MergeTable(t)
	if err != nil { // the release has no services
		poll.Sleep(ctx, maxWait)
	} else if t.Services != nil {
		f.older.table = t.Version
	}
	return nil
}

// askOlder merges the sections that an earlier release reports only on request.
func (f *Follower) askOlder(ctx context.Context, server peers.Server, leads bool) error {
	who, err := f.Peers.Who(ctx, server)
	if err != nil {
		return err
	}
	at := Stamp{Index: who.Applied}
	v := &View{Cluster: who.Cluster, Ancestors: newSection(at, who.Ancestors)}
	if who.Tokens != nil && who.Tokens.Cluster == who.Cluster {
		v.TokenMode = newSection(Stamp{Index: who.Tokens.Index}, who.Tokens.Index)
	} else if !feature.StoredTokens.In(who.Reads) {
		v.TokenMode = newSection(Stamp{}, uint64(0))
	}
	if leads && f.Holder.Load().agent && len(who.Servers) > 0 { // a server's replica has a more exact list
		v.Servers = newSection(at, reportedServers(who))
	}
	if feature.VersionedCluster.In(who.Reads) {
		err = f.readOlder(ctx, server, v)
	} else {
		v.Version = newSection(at, 1)
	}
	f.Holder.update(func(s *Snapshot) bool {
		if v.Servers.Known() && s.Servers.Head.Stamp == at { // the reported list can change without an entry
			s.Servers.Head.Stamp = Stamp{}
		}
		return s.merge(v, exchange{current: leads, toServer: !s.agent})
	})
	if leads {
		f.Holder.olderLeader.Store(&who.Applied)
		poll.Notify(f.Holder.recompute)
	}
	return err
}

// readOlder adds the version and the revocations to v.
func (f *Follower) readOlder(ctx context.Context, server peers.Server, v *View) error {
	info, index, err := f.ReadCluster(ctx, server)
	if err != nil || info == nil || info.ID != v.Cluster {
		return err
	}
	var revoked []fsm.Revoked
	for _, r := range info.Revoked {
		revoked = append(revoked, fsm.Revoked{Node: r.Node, Wall: r.Until.UnixNano()})
	}
	v.Version, v.Revoked = newSection(Stamp{Index: index}, info.Version), newSection(Stamp{Index: index}, revoked)
	return nil
}

func reportedServers(who peers.WhoReply) (servers []Server) {
	var referrals []string
	if who.Tokens != nil {
		referrals = who.Tokens.Servers
	}
	for _, s := range who.Servers {
		server := Server{Name: s.Name, Addr: s.Addr}
		for _, referral := range referrals {
			if admin, ok := strings.CutPrefix(referral, fmt.Sprintf("%s at ", s.Name)); ok {
				server.Admin = admin
			}
		}
		servers = append(servers, server)
	}
	return servers
}
