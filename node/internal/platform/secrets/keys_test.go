package secrets

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/secret"
)

func has(ids ...string) Voter { return Voter{Name: "n2", Answered: true, Keys: ids} }

func TestChooseKey(t *testing.T) {
	both, old, down := []string{"new", "old"}, []string{"old"}, Voter{Name: "n3"}
	for name, c := range map[string]struct {
		own    []string
		others []Voter
		inUse  []string
		want   string
	}{
		"no keys":                   {nil, []Voter{has(), down}, nil, ""},
		"key lost everywhere":       {nil, []Voter{has()}, old, ""},
		"first shared key":          {both, []Voter{has("old", "new")}, old, "new"},
		"new key not everywhere":    {both, []Voter{has(both...), has("old")}, old, "old"},
		"voter down during change":  {both, []Voter{has(both...), down}, old, "old"},
		"voter down at first put":   {both, []Voter{has(both...), down}, nil, "new"},
		"follower without key file": {old, []Voter{has()}, nil, "refused"},
		"leader without key file":   {nil, []Voter{has("old")}, nil, "refused"},
		"key holder is down":        {nil, []Voter{has(), down}, old, "refused"},
	} {
		got, p := choose(c.own, c.others, c.inUse)
		if p != nil {
			got = "refused"
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func keysOf(t *testing.T, seeds ...string) *Keys {
	text := ""
	for _, seed := range seeds {
		material := sha256.Sum256([]byte(seed))
		text += base64.StdEncoding.EncodeToString(material[:]) + "\n"
	}
	ring, err := secret.ParseKeyring(text)
	if err != nil {
		t.Fatal(err)
	}
	k := new(Keys)
	k.ring.Store(&ring)
	return k
}

func TestRetryKeepsItsHashAcrossKeys(t *testing.T) {
	put := func(k *Keys, value string, stored []byte) fsm.Command {
		plain := fsm.Command{Request: &fsm.Request{Hash: []byte(value)}, PutSecret: &fsm.PutSecret{Name: "db", Value: []byte(value)}}
		cmd, p := k.Encrypt(plain, nil, nil, stored)
		if p != nil || bytes.Contains(cmd.PutSecret.Value, []byte(value)) || bytes.Contains(cmd.Request.Hash, []byte(value)) {
			t.Fatalf("the value or its plain hash would enter the log; problem: %v", p)
		}
		return cmd
	}
	first, rotated := put(keysOf(t, "old"), "hunter2", nil).Request.Hash, keysOf(t, "new", "old")
	if !bytes.Equal(put(rotated, "hunter2", first).Request.Hash, first) {
		t.Error("a retry looks like another request")
	}
	if bytes.Equal(put(rotated, "hunter3", first).Request.Hash, first) {
		t.Error("another value looks like a retry")
	}
}

func TestSuccessorHasMoreKeys(t *testing.T) {
	k := keysOf(t, "a")
	inUse := append(k.IDs(), "b", "lost")
	if got := k.Successor([]Voter{has("b"), {Name: "n3"}}, inUse); got != "" {
		t.Errorf("yields to %s, which would yield back", got)
	}
	if got := k.Successor([]Voter{has(inUse[:2]...)}, inUse); got != "n2" {
		t.Errorf("yields to %q, want n2", got)
	}
}
