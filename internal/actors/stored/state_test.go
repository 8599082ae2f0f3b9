package stored

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
)

type item struct {
	N int `json:"n,omitempty"`
}

type order struct {
	item
	List []item
	ByID map[string]item
}

type hidden struct{ n int }

// cents migrates in UnmarshalJSON.
type cents struct{ Cents int }

func (c *cents) UnmarshalJSON(b []byte) error {
	var both struct{ Euros, Cents int }
	err := json.Unmarshal(b, &both)
	c.Cents = both.Cents + 100*both.Euros
	return err
}

// shapes has fields whose encoding need not resemble the checkpoint.
type shapes struct {
	Optional item `json:",omitzero"`
	Pair     [2]int
	Grid     [][]*item
	Lists    map[int][]item
	Other    struct{ M int }
	Ledger   ledger
}

// ledger reads a list and writes an object.
type ledger struct{ Items []item }

func (l *ledger) UnmarshalJSON(b []byte) error { return json.Unmarshal(b, &l.Items) }

// prepared can be decoded only if its field is set.
type prepared struct{ Value fmt.Stringer }

type label struct{ Text string }

func (l *label) String() string { return l.Text }

// hooked never equals another decoding of the same JSON.
type hooked struct {
	item
	hook func()
}

func (h *hooked) UnmarshalJSON(b []byte) error {
	h.hook = func() {}
	return json.Unmarshal(b, &h.item)
}

type slim struct{ N int }

func (slim) DroppedKeys() []string { return []string{"old"} }

type second struct{ N int }

func (*second) StateVersion() int { return 2 }

func (s *second) MigrateState(from int, old json.RawMessage) error {
	if from != 1 {
		return errors.New("too old")
	}
	return json.Unmarshal(old, &s.N)
}

func TestDecodeNeverLosesData(t *testing.T) {
	for _, c := range []struct {
		checkpoint string
		into       any
		want       string // the value, or a part of the error
	}{
		{`{"n":1,"old":1}`, &item{}, "no field matches old"},
		{`{"n":1,"enabled":false}`, new(*item), "no field matches enabled"},
		{`{"n":1}`, &hidden{n: 0}, "no field matches n"},
		{`{"List":[{"n":1},{"tax":2}]}`, &order{}, "no field matches tax"},
		{`{"byid":{"a":{"n":1,"tax":{"rate":2}}}}`, &order{}, "no field matches tax"},
		{`{"Cents":1,"Currency":"EUR"}`, &cents{}, "no field matches Currency"},
		{`{"n":"one"}`, &item{}, "cannot unmarshal string"},
		{`{"N":0,"List":[{"n":0}],"empty":[],"none":null}`, &order{}, "&{{0} [{0}] map[]}"},
		{`{"Euros":2}`, &cents{}, "&{200}"},
		{`{"Euros":0}`, &cents{}, "&{0}"},
		{`{"old":1, "$version":3}`, &map[string]int{}, "&map[$version:3 old:1]"},
		{`{"N":1,"old":1}`, &slim{}, "&{1}"},
		{`{"N":1,"old":1,"new":1}`, &slim{}, "no field matches new"},
		{`{"$version":2,"$state":{"N":1}}`, &slim{}, "state version 2, and this program reads up to version 0"},
		{`{"$version":3,"$state":{"N":1}}`, &second{}, "state version 3"},
		{`{"$version":2,"$state":{"N":1,"new":1}}`, &second{}, "no field matches new"},
		{`{"$version":1,"$state":5}`, &second{}, "&{5}"},
		{`{"N":1}`, new(*second), "migrate state version 0 to 2: too old"},
		{`{}`, item{}, "non-pointer"},
	} {
		err := Decode([]byte(c.checkpoint), c.into)
		switch got := fmt.Sprint(c.into); {
		case err == nil && got != c.want:
			t.Errorf("decoding %s into %T: got %s, want %s", c.checkpoint, c.into, got, c.want)
		case err != nil && !strings.Contains(err.Error(), c.want):
			t.Errorf("decoding %s into %T: got the error %q, want %s", c.checkpoint, c.into, err, c.want)
		}
	}
}

func TestVersionIsSavedWithAnyReceiver(t *testing.T) {
	for _, state := range []any{second{}, &second{}, new(&second{})} {
		if encoded, version := Unwrap(Wrap(state, []byte("7"))); version != 2 || string(encoded) != "7" {
			t.Errorf("%T: got version %d of %s", state, version, encoded)
		}
	}
}

type slimShapes struct{ shapes }

func (slimShapes) DroppedKeys() []string { return []string{"tax", "Pair[]"} }

func TestUnreadKeysAreFoundInEveryShape(t *testing.T) {
	for _, c := range []struct {
		checkpoint string
		into       any
		unread     string
	}{
		{`{"Grid":[[null],[{"n":1},{"tax":2}]]}`, &shapes{}, "tax"},
		{`{"Lists":{"7":[{"n":1,"tax":2}]}}`, &shapes{}, "tax"},
		{`{"Optional":{"n":0,"tax":2}}`, &shapes{}, "tax"},
		{`{"Pair":[1,2,3]}`, &shapes{}, "Pair[]"},
		{`{"Grid":[[{"n":0}]],"Other":{"n":5}}`, &shapes{}, "n"},
		{`{"Ledger":[{"n":1},{"n":2,"tax":2}]}`, &shapes{}, "tax"},
		{`{"Value":{"Text":"a","tax":2}}`, &prepared{&label{}}, "tax"},
		{`{"n":0,"tax":2}`, &hooked{}, "tax"},
		{`[{"n":1,"tax":2}]`, &[]item{}, "tax"},
		{`{"Optional":{"n":0},"Pair":[1],"Ledger":[{"n":0},{"n":2}],"Grid":[[{"n":0}]]}`, &shapes{}, ""},
		{`{"Optional":{"tax":2},"Pair":[1,2,3],"Ledger":[{"tax":{"rate":1}}]}`, &slimShapes{}, ""},
		{`{"Value": {"Text":"a"}}`, &prepared{&label{}}, ""},
		{`{"n":0}`, &hooked{}, ""},
	} {
		err := Decode([]byte(c.checkpoint), c.into)
		if (err == nil) != (c.unread == "") || err != nil && !strings.Contains(err.Error(), "no field matches "+c.unread+" (") {
			t.Errorf("%s into %T: got %v, want the unread keys %q", c.checkpoint, c.into, err, c.unread)
		}
	}
}
