package access

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/auth"
	"github.com/supnode/supnode/internal/host/reload"
	"github.com/supnode/supnode/node/internal/service"
)

// methodState tells a node about the stored tokens and asks for its state: peers.TokenState → state.
const methodState = "access.state"

// state is what the leader compares between nodes.
type state struct {
	Saved      uint64 `cbor:"1,keyasint,omitempty"` // the index of the tokens in the saved view
	HasAdmin   bool   `cbor:"2,keyasint,omitempty"` // the node serves the admin API, so TokensFile is known
	TokensFile string `cbor:"3,keyasint,omitempty"` // a digest; empty without tokens
	CAs        string `cbor:"4,keyasint,omitempty"` // a digest; empty without TLS
}

func (s *Service) ownState() state {
	saved := s.host.View.Saved()
	index := saved.TokenMode.Content
	if s.host.Server() != nil {
		index = min(index, saved.Tokens.Content.Index)
	}
	return state{index, s.files.Load() != nil, digestOf(s.fileTokens()), s.host.Peers.Port.Trust().Digest}
}

// fileTokens returns the tokens in the node's file, sorted by name.
func (s *Service) fileTokens() (tokens []fsm.Token) {
	if f := s.files.Load(); f != nil {
		for _, t := range f.Tokens() {
			tokens = append(tokens, fsm.Token{Name: t.Name, Role: t.Role, SHA256: t.SHA256})
		}
	}
	slices.SortFunc(tokens, func(a, b fsm.Token) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.SHA256, b.SHA256)) })
	return tokens
}

// digestOf covers only what tokens grant, because unnamed ones are named by their position in the file.
func digestOf(tokens []fsm.Token) string {
	if len(tokens) == 0 {
		return ""
	}
	var grants []string
	for _, t := range tokens {
		grants = append(grants, t.SHA256+string(t.Role))
	}
	slices.Sort(grants)
	return auth.Hash(fmt.Sprint(grants))
}

// differingFiles compares the files of the live nodes with the leader's. An agent needs no tokens file.
func (s *Service) differingFiles(ctx context.Context) (found []service.Problem) {
	server := s.host.Server()
	if server == nil || !server.IsLeader() {
		return nil
	}
	own := s.ownState()
	for _, a := range s.survey(ctx, server, func(m *fsm.Node) bool { return m.Live() && m.Name != s.host.Peers.Name }, 0) {
		if a.err != nil { // the problem unreachable reports that
			continue
		}
		differs := func(field, risk string) {
			found = append(found, service.Problem{Node: a.node.Name, Detail: fmt.Sprintf(
				"its %s differs from that of the leader %s, so %s; copy the current file to every host", field, s.host.Peers.Name, risk)})
		}
		if a.CAs != own.CAs {
			differs("rpc.tls.ca", "they trust different certificates")
		}
		if !s.Stored() && own.HasAdmin && a.HasAdmin && a.TokensFile != own.TokensFile && (a.node.Voter || a.TokensFile != "") {
			differs("admin.tokens_file", "a removed token may still work")
		}
	}
	return found
}

func (s *Service) failedReload() (found []string) {
	if err := s.host.Peers.Port.Trust().Stale; err != nil {
		found = append(found, "the previous files of rpc.tls are still in use: "+err.Error())
	}
	if f := s.files.Load(); f != nil {
		if err := f.TLSError(); err != nil {
			found = append(found, "the previous files of admin.tls are still in use: "+err.Error())
		}
	}
	return found
}

// Certificates returns the certificates of the node port and of the admin API, each file once.
func (s *Service) Certificates() []reload.Certificate {
	all := s.host.Peers.Port.Certificates()
	if f := s.files.Load(); f != nil {
		for _, c := range f.Certificates() {
			if !slices.ContainsFunc(all, func(o reload.Certificate) bool { return o.Path == c.Path }) {
				all = append(all, c)
			}
		}
	}
	return all
}
