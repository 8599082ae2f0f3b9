package view

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"reflect"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// View is a node's knowledge of its cluster. The views that a Holder returns are immutable.
type View struct {
	// Cluster is the cluster's ID. Stamps are comparable only within one cluster.
	Cluster string `cbor:"1,keyasint,omitempty"`
	// ChangedAt is the log index of the newest content. A replica below it is known to be behind.
	ChangedAt uint64 `cbor:"2,keyasint,omitempty"`

	Version   Section[int]           `cbor:"3,keyasint"`
	Ancestors Section[[]string]      `cbor:"4,keyasint"` // the clusters from which this one was recovered
	Servers   Section[[]Server]      `cbor:"5,keyasint"`
	Revoked   Section[[]fsm.Revoked] `cbor:"6,keyasint"`
	// TokenMode is the index of the stored token list, or 0 while the tokens files apply.
	TokenMode Section[uint64]       `cbor:"7,keyasint"`
	Services  Section[fsm.Services] `cbor:"8,keyasint"`

	// Only servers have the remaining sections.
	Tokens Section[fsm.TokenList] `cbor:"9,keyasint"`
	// Records holds the secrets of the webhook and of the routes, encrypted as they are in the state.
	Records Section[map[string]*fsm.Secret] `cbor:"10,keyasint"`
}

// Server is a member of the Raft configuration. Its addresses are empty until it has registered.
type Server struct {
	Name  sup.NodeName `cbor:"1,keyasint"`
	Addr  string       `cbor:"2,keyasint,omitempty"`
	Admin string       `cbor:"3,keyasint,omitempty"`
}

// Stamp identifies a state in which a section had its content. To be comparable with what earlier releases
// save and send, only the services have a generation, and the token sections have the index of their list.
type Stamp struct {
	Gen   uint64 `cbor:"1,keyasint,omitempty"`
	Index uint64 `cbor:"2,keyasint,omitempty"`
}

// Before reports whether s is older than t.
func (s Stamp) Before(t Stamp) bool {
	return cmp.Or(cmp.Compare(s.Gen, t.Gen), cmp.Compare(s.Index, t.Index)) < 0
}

// Head describes a section without its content. The zero value means that the section is unknown.
type Head struct {
	Stamp  Stamp  `cbor:"1,keyasint"`
	Digest string `cbor:"2,keyasint,omitempty"`
}

// Section is a part of the view that changes as a whole.
type Section[T any] struct {
	Head    Head `cbor:"1,keyasint"`
	Content T    `cbor:"2,keyasint"`
	// Omitted marks a section of a reply whose content the caller already has.
	Omitted bool `cbor:"3,keyasint,omitempty"`
}

// Known reports whether the content is valid. An unknown section must not be taken for an empty one.
func (s *Section[T]) Known() bool { return s.Head.Digest != "" }

// Differs reports whether two sections have different contents.
func (s *Section[T]) Differs(t *Section[T]) bool { return s.Head.Digest != t.Head.Digest }

// withContent returns a section with the given content. It reuses the digest of s if possible. As a
// method, it would be compiled for every section in every package that can reach a View.
func withContent[T any](s *Section[T], at Stamp, content T) Section[T] {
	if s.Known() && reflect.DeepEqual(s.Content, content) {
		return Section[T]{Head: Head{at, s.Head.Digest}, Content: s.Content}
	}
	return newSection(at, content)
}

func newSection[T any](at Stamp, content T) Section[T] {
	encoded, _ := rpc.Encode(content) // plain data always encodes
	sum := sha256.Sum256(encoded)
	return Section[T]{Head: Head{at, hex.EncodeToString(sum[:16])}, Content: content}
}

// StoresTokens reports whether the cluster is known to store its tokens.
func (v *View) StoresTokens() bool { return v.TokenMode.Content > 0 }

// HasTokens reports whether Tokens is the list that TokenMode names, or a later one.
func (v *View) HasTokens() bool {
	return v.TokenMode.Known() && v.Tokens.Content.Index >= v.TokenMode.Content
}

// RevokedUntil returns the time of each node's revocation.
func (v *View) RevokedUntil() map[sup.NodeName]time.Time {
	until := map[sup.NodeName]time.Time{}
	for _, r := range v.Revoked.Content {
		until[r.Node] = time.Unix(0, r.Wall)
	}
	return until
}

// Addrs yields the RPC addresses of the servers and, if the cluster serves traffic, of all nodes. It may
// yield a node twice.
func (v *View) Addrs(yield func(name sup.NodeName, addr string) bool) {
	for _, s := range v.Servers.Content {
		if s.Addr != "" && !yield(s.Name, s.Addr) {
			return
		}
	}
	for _, n := range v.Services.Content.Nodes {
		if !yield(n.Name, n.Addr) {
			return
		}
	}
}
