package access

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/auth"
	"github.com/supnode/supnode/internal/durable"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/peers"
	sup "github.com/supnode/supnode/supervisor"
)

// CopyFile is the file in the data directory that holds the newest tokens that the node has known. The
// state of a restarted server is that of its last snapshot until a leader commits an entry.
const CopyFile = "stored-tokens.json"

// saveRetry is the pause after a failure to write CopyFile.
const saveRetry = 10 * time.Second

// stored is the content of CopyFile. It is immutable.
type stored struct {
	// Cluster changes with a recovery, whose state replaces the copy even though it may be older.
	// It is empty if the copy was unreadable.
	Cluster string
	// List has no tokens on an agent. If that becomes a server, it accepts no token until its state
	// has reached the index.
	List *fsm.TokenList
	// Servers holds the admin addresses to which an agent refers clients.
	Servers []string `json:",omitempty"`
}

func (s *Service) load() {
	text, err := os.ReadFile(s.path)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	var saved stored
	if err == nil {
		err = json.Unmarshal(text, &saved)
	}
	if err != nil || saved.List == nil {
		s.host.Log.Error("cannot read the copy of the stored tokens; no token works until the cluster's state is known", "file", s.path, "error", err)
		saved = stored{List: &fsm.TokenList{}}
	}
	s.stored.Store(&saved)
	s.saved.Store(saved.List.Index)
	s.host.Peers.Port.SetGuarded()
}

// set replaces the tokens in use. s.mu must be held.
func (s *Service) set(next *stored) {
	s.stored.Store(next)
	if next != nil {
		s.host.Peers.Port.SetGuarded()
	}
	poll.Notify(s.changed)
}

// run saves each change, so that the apply goroutine does not wait for the disk.
func (s *Service) run(ctx context.Context) {
	var retry <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.changed:
		case <-retry:
		}
		if err := s.save(s.stored.Load()); err != nil {
			s.host.Log.Error("cannot save the copy of the stored tokens", "error", err)
			retry = time.After(saveRetry)
		}
	}
}

func (s *Service) save(now *stored) error {
	if now == nil {
		s.saved.Store(0)
		return os.RemoveAll(s.path)
	}
	text, err := json.Marshal(now)
	if err == nil {
		err = durable.WriteFile(s.path, text)
	}
	if err == nil {
		s.saved.Store(now.List.Index)
	}
	return err
}

// Update takes the tokens from a server's state, unless the copy is newer. restored means that the state
// has just been loaded from a snapshot. Update does not block.
func (s *Service) Update(state *fsm.State, restored bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch now, next := s.stored.Load(), state.Tokens(); {
	case state.Cluster() == "" || now == nil && next == nil:
	case restored && now != nil && now.Cluster == "": // the unreadable copy may have been newer than the snapshot
	case now != nil && now.Cluster == state.Cluster() && (next == nil || next == now.List || next.Index < now.List.Index):
	case next == nil:
		s.set(nil)
	default:
		s.set(&stored{Cluster: state.Cluster(), List: next})
	}
}

// Describe returns what a server tells agents about the tokens.
func (s *Service) Describe(state *fsm.State) peers.TokenState {
	now := s.stored.Load()
	if now == nil {
		return peers.TokenState{Cluster: state.Cluster()}
	}
	d := peers.TokenState{Cluster: now.Cluster, Index: now.List.Index}
	for m := range state.Nodes() {
		if m.Voter && m.Admin != "" {
			d.Servers = append(d.Servers, fmt.Sprintf("%s at %s", m.Name, m.Admin))
		}
	}
	return d
}

// Learn lets an agent follow the description of a server.
func (s *Service) Learn(d peers.TokenState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.stored.Load()
	switch same := now != nil && now.Cluster == d.Cluster; {
	case s.host.Server() != nil || d.Cluster == "" || now == nil && d.Index == 0:
	case same && (d.Index < now.List.Index || d.Index == now.List.Index && slices.Equal(d.Servers, now.Servers)):
	case d.Index == 0:
		s.set(nil)
	default:
		s.set(&stored{d.Cluster, &fsm.TokenList{Index: d.Index}, d.Servers})
	}
}

// Stored implements auth.Authority.
func (s *Service) Stored() bool { return s.stored.Load() != nil }

// Authenticate implements auth.Authority. It compares hashes, so its timing reveals nothing about a token.
func (s *Service) Authenticate(secret string) (auth.Token, *sup.Problem) {
	refuse := func(code sup.Code, format string, args ...any) (auth.Token, *sup.Problem) {
		return auth.Token{}, &sup.Problem{Code: code, Node: s.host.Peers.Name, Detail: fmt.Sprintf(format, args...)}
	}
	now, hash := s.stored.Load(), auth.Hash(secret)
	switch {
	case now == nil: // a recovery has just removed them
		return refuse(sup.CodeUnauthorized, "unknown token")
	case s.host.Server() == nil:
		return refuse(sup.CodeNotAServer, "node %s is an agent, and only servers accept tokens: ask a server (%s)", s.host.Peers.Name, strings.Join(now.Servers, ", "))
	case secret == "":
		return refuse(sup.CodeUnauthorized, "missing header Authorization: Bearer TOKEN")
	}
	i := slices.IndexFunc(now.List.Tokens, func(t fsm.Token) bool { return t.SHA256 == hash })
	if i < 0 {
		return refuse(sup.CodeUnauthorized, "unknown token; this cluster stores its tokens, so admin.tokens_file has no effect")
	}
	t := now.List.Tokens[i]
	if t.Expires != 0 && time.Now().UnixNano() >= t.Expires {
		return refuse(sup.CodeUnauthorized, "token %q expired on %s", t.Name, timeOf(t.Expires).Format(time.RFC3339))
	}
	return auth.Token{Name: t.Name, Role: t.Role, SHA256: hash}, nil
}

// Check returns a problem unless a stored token has the needed role.
func (s *Service) Check(secret string, needs sup.Role) *sup.Problem {
	t, p := s.Authenticate(secret)
	if p == nil && !t.Role.Includes(needs) {
		p = &sup.Problem{Code: sup.CodeForbidden, Detail: fmt.Sprintf("this request requires the %s role; token %q has the %s role", needs, t.Name, t.Role)}
	}
	return p
}

// timeOf returns nil for zero.
func timeOf(wall int64) *time.Time {
	if wall == 0 {
		return nil
	}
	return new(time.Unix(0, wall).UTC())
}
