package secrets

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/host/reload"
	"github.com/supnode/supnode/internal/secret"
	sup "github.com/supnode/supnode/supervisor"
)

// Keys follows secrets.key_file.
type Keys struct {
	ring atomic.Pointer[secret.Keyring]
	file *reload.Files // nil without a key file
}

// Open reads the key file. If path is empty, there are no keys.
func Open(path string, log hclog.Logger) (*Keys, error) {
	k := new(Keys)
	k.ring.Store(new(secret.Keyring))
	if path == "" {
		return k, nil
	}
	k.file = &reload.Files{Name: "secrets.key_file", Paths: []string{path}, Log: log, Read: func() error {
		ring, err := secret.ReadKeyring(path)
		if err == nil {
			k.ring.Store(&ring)
		}
		return err
	}}
	if err := k.file.Open(); err != nil {
		return nil, fmt.Errorf("secrets.key_file: %w", err)
	}
	return k, nil
}

// Run reloads the key file when it changes, until ctx is done.
func (k *Keys) Run(ctx context.Context) {
	if k.file != nil {
		k.file.Run(ctx)
	}
}

// IDs returns the IDs of the keys, in the order of the file.
func (k *Keys) IDs() []string { return k.ring.Load().IDs() }

// Lacks reports whether a value is encrypted with a key that this node does not have.
func (k *Keys) Lacks(id string) bool { return id != "" && k.ring.Load().Get(id) == nil }

// Decrypt returns the current value of an encrypted secret.
func (k *Keys) Decrypt(s *fsm.Secret) ([]byte, bool) { return k.decrypt(s.Name, s.Current) }

// Value returns the current value of a secret, which may be unencrypted.
func (k *Keys) Value(s *fsm.Secret) ([]byte, error) {
	if s.Current.KeyID == "" {
		return s.Current.Value, nil
	}
	if value, ok := k.Decrypt(s); ok {
		return value, nil
	}
	return nil, fmt.Errorf("cannot decrypt secret %q; add the key %s to secrets.key_file", s.Name, s.Current.KeyID)
}

func (k *Keys) decrypt(name string, v fsm.SecretVersion) ([]byte, bool) {
	key := k.ring.Load().Get(v.KeyID)
	if key == nil {
		return nil, false
	}
	value, err := key.Decrypt(name, v.Value)
	return value, err == nil
}

// Voter is another voter's answer to the question which keys it has.
type Voter struct {
	Name     sup.NodeName
	Answered bool
	Keys     []string
}

// Missing returns the IDs in needed that are not in have.
func Missing(needed, have []string) []string {
	return slices.DeleteFunc(slices.Clone(needed), func(id string) bool { return slices.Contains(have, id) })
}

// Encrypt returns a PutSecret command as it may enter the log: with its value encrypted and its
// idempotency hash keyed, unless no server has a key. inUse lists the keys of the stored secrets,
// and storedHash is the hash of an earlier attempt of the request, if any.
func (k *Keys) Encrypt(cmd fsm.Command, others []Voter, inUse []string, storedHash []byte) (fsm.Command, *sup.Problem) {
	ring := *k.ring.Load()
	id, p := choose(ring.IDs(), others, inUse)
	if p != nil {
		return fsm.Command{}, p
	}
	put, request := *cmd.PutSecret, *cmd.Request
	if put.KeyID = id; id != "" {
		key := ring.Get(id)
		put.Value, request.Hash = key.Encrypt(put.Name, put.Value), key.Hash(request.Hash)
	}
	// The first attempt may have used another key, or none.
	sameRequest := func(key *secret.Key) bool { return bytes.Equal(key.Hash(cmd.Request.Hash), storedHash) }
	if slices.ContainsFunc(ring, sameRequest) || bytes.Equal(cmd.Request.Hash, storedHash) {
		request.Hash = storedHash
	}
	return fsm.Command{Request: &request, PutSecret: &put}, nil
}

// choose returns the first of the leader's keys that every voter has, or "" if none has any. A voter
// that does not answer must not block a rotation; a key in use is then the one that it most likely has.
func choose(own []string, others []Voter, inUse []string) (string, *sup.Problem) {
	shared, anyKey, silent := slices.Clone(own), len(own) > 0, false
	described := []string{fmt.Sprintf("the leader has %v", own)}
	for _, v := range others {
		if !v.Answered {
			silent, described = true, append(described, fmt.Sprintf("%s did not answer", v.Name))
			continue
		}
		shared, anyKey = Missing(shared, Missing(shared, v.Keys)), anyKey || len(v.Keys) > 0
		described = append(described, fmt.Sprintf("%s has %v", v.Name, v.Keys))
	}
	proven := slices.IndexFunc(shared, func(id string) bool { return slices.Contains(inUse, id) })
	switch {
	case silent && proven >= 0:
		return shared[proven], nil
	case len(shared) > 0:
		return shared[0], nil
	case !anyKey && (!silent || len(inUse) == 0):
		return "", nil
	}
	return "", &sup.Problem{Code: sup.CodeConflict, Detail: fmt.Sprintf(
		"cannot encrypt the secret, because the servers have no key in common (%s); give every server the same secrets.key_file",
		strings.Join(described, ", "))}
}

// Rekey returns a secret with its values encrypted with the first key. Unlike a put it never falls back
// to another key, because the operator will then retire the others.
func (k *Keys) Rekey(s *fsm.Secret, others []Voter) (*fsm.Secret, *sup.Problem) {
	refuse := func(format string, args ...any) (*fsm.Secret, *sup.Problem) {
		return nil, &sup.Problem{
			Code: sup.CodeConflict, Detail: fmt.Sprintf("cannot encrypt secret %s again: ",
				s.Name) + fmt.Sprintf(format, args...),
		}
	}
	if k.file == nil {
		return refuse("the leader has no key; set secrets.key_file on every server")
	}
	k.file.Look()
	ring := *k.ring.Load()
	key := ring[0]
	for _, v := range others {
		if !v.Answered {
			return refuse("server %s did not answer, so it may lack key %s; try again when it is up", v.Name, key.ID)
		} else if len(v.Keys) == 0 || v.Keys[0] != key.ID {
			return refuse("the leader's first key is %s, but %s has %v; give every server the same secrets.key_file",
				key.ID, v.Name, v.Keys)
		}
	}
	next := *s
	versions := []*fsm.SecretVersion{&next.Current}
	if s.Previous != nil {
		next.Previous = new(*s.Previous)
		versions = append(versions, next.Previous)
	}
	for _, v := range versions {
		if v.KeyID != "" {
			var ok bool
			if v.Value, ok = k.decrypt(s.Name, *v); !ok {
				return refuse("version %d needs key %s; add that key to secrets.key_file, or put the secret again to replace the version",
					v.Number, v.KeyID)
			}
		}
		v.Value, v.KeyID = key.Encrypt(s.Name, v.Value), key.ID
	}
	return &next, nil
}

// describeMissing explains which of the keys in use this server lacks, or returns "".
func (k *Keys) describeMissing(inUse []string) string {
	missing := Missing(inUse, k.IDs())
	if len(missing) == 0 {
		return ""
	}
	return fmt.Sprintf("secrets.key_file lacks the key %s; children that need it cannot start while this server leads",
		strings.Join(missing, ", "))
}

// Successor returns the voter that lacks the fewest keys in use, if it lacks fewer than this node.
// Otherwise it returns "", so that leadership does not circulate when a key is lost.
func (k *Keys) Successor(others []Voter, inUse []string) (best sup.NodeName) {
	fewest := len(Missing(inUse, k.IDs()))
	for _, v := range others {
		if n := len(Missing(inUse, v.Keys)); n < fewest {
			best, fewest = v.Name, n
		}
	}
	return best
}

// KeyMissing returns the problem for a value that the leader cannot decrypt.
func KeyMissing(what, id string, leader sup.NodeName) *sup.Problem {
	return &sup.Problem{Code: sup.CodeConflict, Detail: fmt.Sprintf(
		"%s is encrypted with key %s, which the leader %s lacks; add the key to secrets.key_file, or put the secret again",
		what, id, leader)}
}
