package wire_test

import (
	"encoding/json"
	"errors"
	"math"
	"math/big"
	"net/netip"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/supnode/supnode/internal/actors/ref"
	"github.com/supnode/supnode/internal/actors/wire"
)

type (
	level int
	inner struct{ Seen map[string][]int }
	order struct {
		ID     string `json:"id"`
		Count  uint16 `json:"count,omitempty"`
		Level  level
		Parts  []order
		Next   *order
		Hidden string `json:"-"`
		Raw    []byte
		Sum    [3]byte
		Held   any
		At     time.Time
		For    time.Duration
		Reply  ref.Ref
		IP     netip.Addr
		Price  *big.Int
		Twice  **int
		Doc    json.RawMessage
		Ratio  float32
		inner
	}
	guarded struct {
		N  int
		mu sync.Mutex
	}
)

// stamped inherits the JSON methods of its embedded time, which omit its other fields.
type stamped struct {
	time.Time
	Name string
}

// private has unexported state.
type private struct{ secret int }

// polygon can be decoded only by its own unmarshaler.
type polygon struct{ Sides shape }
type shape interface{ Corners() int }
type square int

func (square) Corners() int { return 4 }

func (p polygon) MarshalJSON() ([]byte, error) { return json.Marshal(p.Sides) }
func (p *polygon) UnmarshalJSON(b []byte) error {
	var s square
	err := json.Unmarshal(b, &s)
	p.Sides = s
	return err
}

// there encodes v and decodes it as another node would.
func there(v any) (any, error) {
	into := reflect.New(reflect.TypeOf(v))
	b, err := wire.Of(into.Type().Elem()).Append([]byte("before"), v)
	if err != nil {
		return nil, err
	}
	err = wire.Read(b[len("before"):], into.Interface())
	return into.Elem().Interface(), err
}

func TestValuesRoundTrip(t *testing.T) {
	n := 7
	p, none := &n, (*int)(nil)
	at := time.Date(2026, 2, 3, 4, 5, 6, 789, time.FixedZone("", 3600))
	for _, v := range []any{
		0, -1, math.MaxInt64, math.MinInt64, uint64(math.MaxUint64), int8(-128), true, "", "é\xff\x00", 0.1, math.Inf(-1), float32(0.1), level(3),
		[]int(nil), []int{}, []int{0, 1, 0}, []byte(nil), []byte{}, []byte("x"), [2]bool{true}, []*int{nil, p}, &none, map[string]int(nil),
		map[string]int{}, map[level][]string{1: nil, 2: {"a"}}, map[[2]int]bool{{1, 2}: true}, struct{}{}, []struct{}{{}, {}}, at,
		[]any{nil, 1, int64(1), uint8(2), 0.5, "x", []any{}, map[string]any{"a": []string{"b"}}, at, time.Second, ref.To("s", "c").PinnedTo(4), json.Number("1"), p},
		ref.To("s", "c"), netip.MustParseAddr("10.0.0.1"), *big.NewInt(1 << 40), stamped{at, "noon"}, polygon{square(4)}, make([]int, 5000),
	} {
		got, err := there(v)
		if err != nil {
			t.Errorf("the round trip of the %T %.80v failed: %v", v, v, err)
		} else if !reflect.DeepEqual(got, v) && !cmp.Equal(got, v) {
			t.Errorf("%T %.80v arrives as %.80v", v, v, got)
		}
	}
	want := order{ID: "a", Count: 2, Level: -3, Parts: []order{{ID: "b"}, {}}, Next: &order{Hidden: "h"}, Hidden: "x", Raw: []byte{1}, Sum: [3]byte{1, 2, 3},
		Held: map[string]any{"n": 1}, At: at, For: time.Hour, Reply: ref.To("s", "c"), IP: netip.MustParseAddr("::1"), Price: big.NewInt(5), Twice: &p,
		Doc: json.RawMessage(`{"a": 1}`), Ratio: 0.5, inner: inner{map[string][]int{"x": {1}}}}
	got, err := there(&want)
	if err != nil {
		t.Fatal(err)
	}
	same := cmp.Options{cmp.AllowUnexported(order{}, inner{}), cmp.Comparer(func(a, b netip.Addr) bool { return a == b }),
		cmp.Comparer(func(a, b *big.Int) bool { return a == b || a != nil && b != nil && a.Cmp(b) == 0 })}
	if d := cmp.Diff(&want, got, same); d != "" {
		t.Errorf("the round trip changed the value (-want +got):\n%s", d)
	}
}

func TestLossyValuesAreRejected(t *testing.T) {
	ring := []any{nil}
	ring[0] = ring
	locked := []*guarded{nil, {}}
	locked[1].mu.Lock()
	for _, c := range []struct {
		v    any
		want string
	}{
		{private{1}, "secret is set but not exported; export it"},
		{locked, "[1].mu is set but not exported"},
		{order{Held: private{}}, "Held is a wire_test.private stored in an interface; use the concrete type"},
		{[]any{map[string]any{"a": level(1)}}, "[0][a] is a wire_test.level stored in an interface"},
		{struct{ Err error }{errors.New("x")}, "Err is a *errors.errorString stored in an interface"},
		{func() {}, "the value is a func(), which cannot be sent to another node"},
		{struct{ Done chan int }{make(chan int)}, "Done is a chan int"},
		{ring, "cyclic"},
	} {
		switch _, err := there(c.v); {
		case err == nil || !strings.Contains(err.Error(), c.want):
			t.Errorf("sending a %T returned %.500v, want an error that contains %q", c.v, err, c.want)
		case len(err.Error()) > 400:
			t.Errorf("sending a %T returned an error of %d bytes, want at most 400: %.500v", c.v, len(err.Error()), err)
		}
	}
	locked[1].mu.Unlock()
	if _, err := there(locked); err != nil {
		t.Errorf("unset field: %v", err)
	}
}

// Two versions of a program may define a type differently.
func TestTypeVersionSkew(t *testing.T) {
	type before struct {
		ID string `json:"id"`
		N  int32
	}
	type after struct {
		N     uint8
		Ident string `json:"id"`
		Added []int
	}
	b, err := wire.Of(reflect.TypeFor[after]()).Append(nil, after{N: 3, Ident: "x"})
	if err != nil {
		t.Fatal(err)
	}
	var old before
	if err := wire.Read(b, &old); err != nil || old != (before{"x", 3}) {
		t.Errorf("Read into the earlier type = %+v, %v; want %+v", old, err, before{"x", 3})
	}
	for _, c := range []struct {
		v    any
		into any
		want string
	}{
		{after{Added: []int{1}}, &before{}, `unknown field "Added"`},
		{before{N: 256}, &after{}, "N: got an integer, expected Go type uint8"},
		{before{N: -1}, &after{}, "N: got an integer, expected Go type uint8"},
		{"x", new(int), "got a string, expected Go type int"},
		{[]int{1, 2}, new([3]int), "got 2 elements, expected Go type [3]int"},
	} {
		b, err := wire.AppendAny(nil, c.v)
		if err != nil {
			t.Fatal(err)
		}
		if err := wire.Read(b, c.into); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v into %T: %v, want %q", c.v, c.into, err, c.want)
		}
	}
}

func TestAsJSON(t *testing.T) {
	at := time.Date(2026, 2, 3, 4, 5, 6, 0, time.UTC)
	b, err := wire.AppendAny(nil, order{ID: "x", Raw: []byte("ab"), Held: []any{1, nil}, At: at, Reply: ref.To("s", "c"), IP: netip.MustParseAddr("::1"), Doc: json.RawMessage(`[1]`)})
	if err != nil {
		t.Fatal(err)
	}
	got, err := wire.JSON(b)
	want := `{"At":"2026-02-03T04:05:06Z","Doc":[1],"Held":[1,null],"IP":"::1","Raw":"YWI=","Reply":{"supervisor":"s","child":"c"},"id":"x"}`
	if err != nil || string(got) != want {
		t.Errorf("JSON() = %s, %v; want %s", got, err, want)
	}
}

// Decoding terminates on any input, and a decoded value can be encoded again.
func FuzzRead(f *testing.F) {
	at := time.Unix(1, 2)
	for _, v := range []any{1, "x", order{ID: "x", Next: &order{}, Held: []any{1, map[string]any{"a": at}}, Sum: [3]byte{1}, Price: big.NewInt(3)}, []any{nil}, map[any]any{1: 2}} {
		b, err := wire.AppendAny(nil, v)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
	}
	f.Add([]byte{8, 0xff, 0xff, 0xff, 0xff, 0x0f})
	f.Add([]byte{12, 3, '{', '?', '?', 9, 1, 12, 2, '[', '?', 0, 0})
	f.Fuzz(func(t *testing.T, b []byte) {
		_, _ = wire.JSON(b)
		for _, into := range []any{new(int), new(any), new(order), new(map[any]any), new([]stamped), new([4]int), new(**float32)} {
			if wire.Read(b, into) != nil {
				continue
			}
			again, err := wire.Of(reflect.TypeOf(into).Elem()).Append(nil, reflect.ValueOf(into).Elem().Interface())
			if err != nil {
				t.Fatalf("cannot encode the decoded value %#v: %v", into, err)
			}
			if err := wire.Read(again, reflect.New(reflect.TypeOf(into).Elem()).Interface()); err != nil {
				t.Fatalf("cannot decode the encoded value %#v: %v", into, err)
			}
		}
	})
}

func BenchmarkRoundTrip(b *testing.B) {
	type small struct {
		ID    string `json:"id"`
		Count int    `json:"count"`
		Tags  []string
	}
	v := small{"task-12345", 42, []string{"a", "b"}}
	codec := wire.Of(reflect.TypeFor[small]())
	buffer := make([]byte, 0, 100)
	b.ReportAllocs()
	for b.Loop() {
		buffer, _ = codec.Append(buffer[:0], v)
		var got small
		if err := codec.Read(buffer, &got); err != nil {
			b.Fatal(err)
		}
	}
}
