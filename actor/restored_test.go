package actor_test

import (
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"fmt"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/internal/actors/stored"
	"github.com/supnode/supnode/internal/actors/wire"
)

// resume starts the child w with a checkpoint, and with an init timeout as on a node.
func (r *rig) resume(checkpoint string) actor.Ref {
	spec := r.spec("w", 1)
	spec.State, spec.InitTimeout = []byte(checkpoint), time.Hour
	wantErr(r.t, r.s.Spawn(spec), nil)
	r.wait("started w 1")
	return r.s.Ref("s", "w")
}

// within runs f in a handler of an actor, and returns the error of the call.
func (r *rig) within(ref actor.Ref, f func(c *actor.Context) error) error {
	_, err := r.run(ref, func(c *actor.Context, _ *state) (int, error) { return 0, f(c) })
	return err
}

func wantErrText(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("error %v, want one that contains %q", err, text)
	}
}

func TestRestoredGivesTheLastCheckpointAtAnyTime(t *testing.T) {
	r := newRig(t, withStore)
	wantErr(t, r.within(r.resume(`{"n":100}`), func(c *actor.Context) error {
		var s exported
		want(t, "Restored after init", c.Restored(&s), true)
		want(t, "its value", s.N, 100)
		for _, saved := range []int{101, 0} {
			s.N = saved
			wantErr(t, c.Checkpoint(&s), nil)
			s.N = 7
			c.Restored(&s)
			want(t, "the value after a checkpoint and an unsaved change", s.N, saved)
		}
		return nil
	}), nil)
}

func TestCheckpointDoesNotReplaceAnUnreadOne(t *testing.T) {
	r := newRig(t, withStore)
	wantErrText(t, r.within(r.resume(`{"n":100}`), func(c *actor.Context) error { return c.Checkpoint(exported{1}) }), "Restored")
}

func TestRestoredReplacesTheMapsAndSlicesOfTheDefaults(t *testing.T) {
	type account struct {
		Tags  map[string]int
		Items []exported
		Added int
	}
	shared := map[string]int{"deleted": 1}
	got := account{Tags: shared, Items: []exported{{5}}, Added: 3}
	r := newRig(t, withStore)
	wantErr(t, r.within(r.resume(`{"Tags":{"kept":2},"Items":[{}]}`), func(c *actor.Context) error {
		c.Restored(&got)
		return c.Checkpoint(got)
	}), nil)
	if diff := cmp.Diff(account{Tags: map[string]int{"kept": 2}, Items: []exported{{}}, Added: 3}, got); diff != "" {
		t.Errorf("Restored over defaults (-want +got):\n%s", diff)
	}
	want(t, "the map of the defaults", fmt.Sprint(shared), "map[deleted:1]")
}

func TestRestoredKeepsTheUnsavedFieldsOfElements(t *testing.T) {
	type shard struct {
		N    int `json:",omitempty"`
		conn string
	}
	type table struct {
		Values   []shard
		Pointers []*shard
	}
	shared := []shard{{5, "a"}, {6, "b"}, {7, "c"}}
	got := table{Values: shared, Pointers: []*shard{{5, "a"}}}
	r := newRig(t, withStore)
	wantErr(t, r.within(r.resume(`{"Values":[{},{"N":2}],"Pointers":[{},{"N":2}]}`), func(c *actor.Context) error {
		c.Restored(&got)
		return c.Checkpoint(got)
	}), nil)
	restored := table{Values: []shard{{0, "a"}, {2, "b"}}, Pointers: []*shard{{0, "a"}, {2, ""}}}
	if diff := cmp.Diff(restored, got, cmp.AllowUnexported(shard{})); diff != "" {
		t.Errorf("Restored over prepared elements (-want +got):\n%s", diff)
	}
	want(t, "the slice of the defaults", fmt.Sprint(shared), "[{5 a} {6 b} {7 c}]")
}

func TestChangesBeforeTheFirstCheckpointAreNoDefaults(t *testing.T) {
	var s struct {
		Queue []int `json:",omitempty"`
	}
	r := newRig(t, withStore)
	wantErr(t, r.within(r.spawn("w", 1), func(c *actor.Context) error {
		c.Restored(&s)
		s.Queue = []int{1}
		want(t, "Restored without a checkpoint", c.Restored(&s), false)
		s.Queue = nil
		return c.Checkpoint(&s)
	}), nil)
}

func TestCheckpointRefusesStateThatADefaultWouldReplace(t *testing.T) {
	type account struct {
		Credit  int            `json:",omitempty"`
		Limit   *int           `json:",omitempty"`
		Tags    map[string]int `json:",omitempty"`
		Expires time.Time      `json:",omitzero"`
		Plain   int
	}
	for field, change := range map[string]func(*account){
		"":        func(a *account) { a.Plain = 0 },
		"Credit":  func(a *account) { a.Credit = 0 },
		"Limit":   func(a *account) { a.Limit = nil },
		"Tags":    func(a *account) { clear(a.Tags) },
		"Expires": func(a *account) { a.Expires = time.Time{} },
	} {
		r := newRig(t, withStore)
		err := r.within(r.spawn("w", 1), func(c *actor.Context) error {
			a := &account{100, new(5), map[string]int{"new": 1}, time.Now(), 1}
			c.Restored(a)
			change(a)
			return c.Checkpoint(a)
		})
		if field == "" {
			wantErr(t, err, nil)
		} else {
			wantErrText(t, err, "state."+field+" would change to the default")
		}
	}
}

type (
	migratesCopy  exported
	migratesBytes exported
	wideVersion   exported
)

func (migratesCopy) StateVersion() int                       { return 1 }
func (migratesCopy) MigrateState(int, json.RawMessage) error { return nil }
func (migratesBytes) StateVersion() int                      { return 1 }
func (*migratesBytes) MigrateState(int, []byte) error        { return nil }
func (wideVersion) StateVersion() int64                      { return 1 }

func TestMisdeclaredMigrationIsAnError(t *testing.T) {
	for text, s := range map[string]any{
		"value receiver":                        &migratesCopy{},
		"MigrateState with the wrong signature": &migratesBytes{},
		"StateVersion with the wrong signature": &wideVersion{},
	} {
		r := newRig(t, withStore)
		wantErrText(t, r.within(r.spawn("new", 1), func(c *actor.Context) error { return c.Checkpoint(s) }), text)
		_ = r.within(r.resume(`{"n":7}`), func(c *actor.Context) error { c.Restored(s); return nil }) // the exit has the reason
		if e := r.exit("w", 1); !e.Unfit || !strings.Contains(e.Detail, text) {
			t.Errorf("Restored(%T) ended in %#v, want a refusal that contains %q", s, e, text)
		}
	}
}

func TestRefsAreEqualHoweverTheyArrive(t *testing.T) {
	type topic struct {
		First  actor.Ref
		ByName map[string][]*actor.Ref
	}
	received := make(chan topic, 1)
	subscribe := actor.DefineCast[topic]("test.subscribe")
	b := actor.New("topic", func(_ *actor.Context, arg topic) (int, error) { received <- arg; return 0, nil })
	actor.OnCast(b, subscribe, func(_ *actor.Context, _ int, m topic) error { received <- m; return nil })
	r := newRig(t, withStore)
	r.registry.Register(b)
	fresh, to := r.s.Ref("s", "reader"), r.s.Ref("s", "topic")
	sent := topic{actor.RefTo("s", "reader"), map[string][]*actor.Ref{"a": {&fresh}}}
	check := func(how string, got topic) {
		t.Helper()
		want(t, "a ref from "+how, got.First, fresh)
		want(t, "a nested ref from "+how, *got.ByName["a"][0], fresh)
	}
	spec := r.spec("topic", 1, sent)
	spec.Behavior = "topic"
	wantErr(t, r.s.Spawn(spec), nil)
	check("an argument", <-received)
	r.wait("started topic 1")

	wantErr(t, subscribe.Cast(r.bounded(), to, sent), nil)
	check("a local message", <-received)
	encoded, err := wire.AppendAny(nil, sent)
	wantErr(t, err, nil)
	wantErr(t, r.s.CastJSON(to, actor.Incoming{Type: subscribe.Name(), Wire: encoded}), nil)
	check("a relayed message", <-received)
	room := r.s.Room(to.Key(), func() {})
	wantErr(t, room.Cast(0, actor.TypeOf(subscribe.Name()), encoded, nil), nil)
	room.Post()
	check("another node", <-received)

	var saved topic
	wantErr(t, r.within(r.resume(string(spec.Args[0])), func(c *actor.Context) error { c.Restored(&saved); return nil }), nil)
	check("a checkpoint", saved)
}

// family links its members to itself and to each other when it is decoded.
type (
	family struct{ Members []member }
	member struct {
		Ref      actor.Ref
		Family   *family  `json:",omitempty"`
		Siblings []member `json:",omitempty"`
	}
)

func (f *family) UnmarshalJSON(data []byte) error {
	err := json.Unmarshal(data, &f.Members)
	for i := range f.Members {
		f.Members[i].Family, f.Members[i].Siblings = f, f.Members
	}
	return err
}

func TestRestoredBindsTheRefsOfCyclicState(t *testing.T) {
	r := newRig(t, withStore)
	ref := r.s.Ref("s", "reader")
	checkpoint, err := json.Marshal([]member{{Ref: ref}, {Ref: ref}})
	wantErr(t, err, nil)
	wantErr(t, r.within(r.resume(string(checkpoint)), func(c *actor.Context) error {
		var f family
		want(t, "Restored", c.Restored(&f), true)
		want(t, "the ref of the last member is bound", f.Members[1].Ref == ref, true)
		return nil
	}), nil)
}

func TestRestoredLeavesSharedDefaultsWithRefsAlone(t *testing.T) {
	type router struct {
		Routes map[string][]actor.Ref
		N      int
	}
	unbound := actor.RefTo("s", "reader")
	shared := map[string][]actor.Ref{"/": {unbound}}
	got := router{Routes: shared}
	r := newRig(t, withStore)
	wantErr(t, r.within(r.resume(`{"N":1}`), func(c *actor.Context) error { c.Restored(&got); return nil }), nil)
	want(t, "the shared ref is unchanged", shared["/"][0] == unbound, true)
	want(t, "the actor's ref is bound", got.Routes["/"][0] == r.s.Ref("s", "reader"), true)
}

type (
	plan       struct{ Limit int }
	hiddenPlan struct{ Hidden int }
	tenant     struct {
		*hiddenPlan
		Plan, Trial *plan
		Nested      struct{ Plans [1]*plan }
		Any         any
		Empty       map[string]int
		Spare       []int
		Raw         json.RawMessage
		Big         *big.Int
	}
	migratedTenant struct{ Plan *plan }
)

func (*migratedTenant) StateVersion() int { return 1 }
func (m *migratedTenant) MigrateState(_ int, old json.RawMessage) error {
	return json.Unmarshal(old, m.Plan)
}

func TestRestoredWritesToNothingThatDefaultsShare(t *testing.T) {
	free := &plan{10}
	shared := tenant{hiddenPlan: &hiddenPlan{10}, Plan: free, Trial: free, Any: free, Empty: map[string]int{},
		Spare: make([]int, 0, 1), Raw: json.RawMessage("10"), Big: big.NewInt(10)}
	shared.Nested.Plans[0] = free
	describe := func(s tenant) string {
		encoded, _ := json.Marshal(s)
		return string(encoded)
	}
	before := describe(shared)
	const saved = `{"Hidden":1,"Plan":{"Limit":2},"Trial":{"Limit":3},"Nested":{"Plans":[{"Limit":4}]},"Any":{"Limit":5},` +
		`"Empty":{"a":6},"Spare":[7],"Raw":8,"Big":9}`
	r := newRig(t, withStore)
	wantErr(t, r.within(r.resume(saved), func(c *actor.Context) error {
		got := shared
		for range 2 {
			c.Restored(&got)
			want(t, "the restored state", describe(got), saved)
			got = shared
		}
		return nil
	}), nil)
	r = newRig(t, withStore)
	wantErr(t, r.within(r.resume(`{"Limit":2}`), func(c *actor.Context) error { c.Restored(&migratedTenant{free}); return nil }), nil)
	want(t, "the shared defaults", describe(shared), before)
	want(t, "the spare capacity of the shared slice", shared.Spare[:1][0], 0)
}

func TestRestoredKeepsThePointerToTheWholeStateInAHandler(t *testing.T) {
	r, own := newRig(t, withStore), &exported{1}
	wantErr(t, r.within(r.resume(`{"n":2}`), func(c *actor.Context) error {
		param := own
		c.Restored(&param)
		return nil
	}), nil)
	want(t, "the actor's state", own.N, 2)
}

func TestRestoredInInitKeepsThePointerToAnEmptyState(t *testing.T) {
	type counts struct {
		N     int
		ByKey map[string]int
	}
	for _, held := range []*counts{{}, {ByKey: map[string]int{}}} {
		r := newRig(t, withStore)
		r.registry.Register(actor.New("holder", func(c *actor.Context, _ settings) (*counts, error) {
			s := held
			c.Restored(&s)
			return held, nil
		}))
		spec := r.spec("w", 1)
		spec.Behavior, spec.State = "holder", []byte(`{"N":2}`)
		wantErr(t, r.s.Spawn(spec), nil)
		r.wait("started w 1")
		want(t, "the state that the actor holds", held.N, 2)
	}
}

func TestStateThatMissedItsRestoreIsNotSaved(t *testing.T) {
	r := newRig(t, withStore)
	var errs [2]error
	r.registry.Register(actor.New("holder", func(c *actor.Context, _ settings) (*exported, error) {
		held := &exported{1}
		s := held
		c.Restored(&s)
		errs = [2]error{c.Checkpoint(held), c.Checkpoint(s)}
		return s, nil
	}))
	spec := r.spec("w", 1)
	spec.Behavior, spec.State = "holder", []byte(`{"n":2}`)
	wantErr(t, r.s.Spawn(spec), nil)
	r.wait("started w 1")
	wantErrText(t, errs[0], "Restored(s)")
	wantErr(t, errs[1], nil)
}

func TestInterfaceKeepsTheTypeThatInitGaveIt(t *testing.T) {
	type (
		open    struct{ Cents int }
		settled struct{ Cents int }
		order   struct {
			Stage any
			Steps []any
		}
	)
	for field, change := range map[string]func(*order){
		"Stage":    func(o *order) { o.Stage = &settled{1} },
		"Steps[0]": func(o *order) { o.Steps[0] = &settled{1} },
	} {
		r := newRig(t, withStore)
		wantErrText(t, r.within(r.spawn("w", 1), func(c *actor.Context) error {
			o := &order{&open{}, []any{&open{}}}
			c.Restored(o)
			o.Stage = &open{5}
			wantErr(t, c.Checkpoint(o), nil)
			change(o)
			c.Restored(o)
			if diff := cmp.Diff(&order{&open{5}, []any{&open{}}}, o); diff != "" {
				t.Errorf("Restored after an unsaved change of %s (-want +got):\n%s", field, diff)
			}
			change(o)
			return c.Checkpoint(o)
		}), "state."+field+" would change from *actor_test.settled to *actor_test.open")
	}
}

// streamed hides its field, and has only the marshalers of encoding/json/v2.
type streamed struct{ n int }

func (s streamed) MarshalJSONTo(e *jsontext.Encoder) error { return jsonv2.MarshalEncode(e, s.n) }
func (s *streamed) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	return jsonv2.UnmarshalDecode(d, &s.n)
}

func TestTypesWithTheMarshalersOfJSONv2(t *testing.T) {
	type price struct{ Cents streamed }
	sent := price{streamed{7}}
	r := newRig(t, withStore)
	var state, message price
	wantErr(t, r.within(r.spawn("w", 1), func(c *actor.Context) error {
		defer c.Restored(&state)
		return c.Checkpoint(sent)
	}), nil)
	want(t, "the state", state, sent)
	encoded, err := wire.AppendAny(nil, sent)
	wantErr(t, err, nil)
	wantErr(t, wire.Read(encoded, &message), nil)
	want(t, "the message", message, sent)
	wantErr(t, stored.VerifyArgument([]byte(`{"Cents":7}`), sent), nil)
}
