package fastcbor_test

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format/fastcbor"
	"github.com/supnode/supnode/internal/lease"
	sup "github.com/supnode/supnode/supervisor"
)

var strict, _ = cbor.DecOptions{DupMapKey: cbor.DupMapKeyEnforcedAPF, ExtraReturnErrors: cbor.ExtraDecErrorUnknownField}.DecMode()

// corners has the shapes that the product's types may lack.
type corners struct {
	Omitted  fsm.Turn         `cbor:"300,keyasint,omitempty"`
	Required sup.Key          `cbor:"1,keyasint,omitempty"`
	Pointers []*int           `cbor:"2,keyasint"`
	Bytes    []byte           `cbor:"3,keyasint"`
	Bool     bool             `cbor:"4,keyasint"`
	Float    *float64         `cbor:"5,keyasint,omitempty"`
	Named    *struct{ A int } `cbor:"6,keyasint,omitempty"`
	Next     *corners         `cbor:"7,keyasint"`
	Map      map[string]int   `cbor:"8,keyasint"`
}

var types = []any{
	corners{}, fsm.Entry{}, fsm.Command{}, fsm.Child{}, fsm.Supervisor{}, fsm.Node{}, sup.Event{}, lease.FromAgent{}, lease.ToAgent{},
	fsm.Services{},
}

// randomize sets v, and each part of it with a probability that falls with depth.
func randomize(r *rand.Rand, v reflect.Value, density float64) {
	n := r.Uint64() >> r.IntN(65)
	switch k := v.Kind(); {
	case v.Type() == reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(time.Unix(0, int64(n)).In(time.FixedZone("", 3600*r.IntN(2)))))
	case k == reflect.Bool:
		v.SetBool(true)
	case v.CanInt():
		v.SetInt(int64(n) ^ -r.Int64N(2))
	case v.CanUint():
		v.SetUint(n)
	case k == reflect.String:
		v.SetString(strings.Repeat(string('0'+r.Int32N(200)), r.IntN(1<<r.IntN(9))))
	case k == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		randomize(r, v.Elem(), density)
	case k == reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		for range n % 3 {
			key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
			randomize(r, key, density)
			randomize(r, value, density)
			v.SetMapIndex(key, value)
		}
	case k == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), int(n%3), 2))
		for i := range v.Len() {
			randomize(r, v.Index(i), density)
		}
	case k == reflect.Struct:
		for i := range v.NumField() {
			if v.Field(i).CanSet() && r.Float64() < density {
				randomize(r, v.Field(i), density*0.6)
			}
		}
	}
}

func encodeRandom(t testing.TB, r *rand.Rand, typ any) []byte {
	v := reflect.New(reflect.TypeOf(typ))
	randomize(r, v.Elem(), r.Float64())
	want, err := fastcbor.Library.Marshal(v.Interface())
	if err != nil {
		t.Fatal(err)
	}
	if got, err := fastcbor.Append([]byte("x"), v.Interface()); err != nil || string(got) != "x"+string(want) {
		t.Fatalf("%T: got %x, %v\nwant 78%x", typ, got, err, want)
	}
	return want
}

func compareDecoders(t *testing.T, typ any, data []byte) {
	got, want := reflect.New(reflect.TypeOf(typ)).Interface(), reflect.New(reflect.TypeOf(typ)).Interface()
	input := bytes.Clone(data)
	gotErr, wantErr := fastcbor.Decoder{Library: strict}.Unmarshal(input, got), strict.Unmarshal(data, want)
	clear(input)
	if (gotErr == nil) != (wantErr == nil) || !reflect.DeepEqual(got, want) && fastcbor.TryDecode(data, reflect.New(reflect.TypeOf(typ)).Interface()) {
		t.Fatalf("%x: got %+v, %v\nwant %+v, %v", data, got, gotErr, want, wantErr)
	}
}

func TestAgreesWithLibrary(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for _, typ := range types {
		for range 500 {
			data := encodeRandom(t, r, typ)
			compareDecoders(t, typ, data)
			compareDecoders(t, typ, data[:r.IntN(len(data))])
			compareDecoders(t, typ, append(data, 0))
			data[r.IntN(len(data))] ^= 1 << r.IntN(8)
			compareDecoders(t, typ, data)
		}
	}
}

func FuzzDecode(f *testing.F) {
	r := rand.New(rand.NewPCG(3, 4))
	for i := range 4 * len(types) {
		f.Add(byte(i), encodeRandom(f, r, types[i%len(types)]))
	}
	f.Add(byte(0), append(bytes.Repeat([]byte{0xa1, 7}, 32), 0xa0)) // one level too deep
	f.Add(byte(0), []byte{0xa2, 4, 0xf5, 4, 0xf5})                  // duplicate key
	f.Fuzz(func(t *testing.T, i byte, data []byte) { compareDecoders(t, types[int(i)%len(types)], data) })
}

func TestFailedDecodeLeavesValueUnchanged(t *testing.T) {
	for _, before := range []sup.Key{{}, {Child: "c"}} {
		if k := before; fastcbor.TryDecode([]byte{0xa2, 1, 0x61, 's', 9, 0}, &k) || k != before {
			t.Errorf("got %v, want %v", k, before)
		}
	}
}

// A new field of an unsupported type would silently slow down every bulk operation.
func TestBulkDataTakesFastPath(t *testing.T) {
	spec := sup.ChildSpec{ID: "w", Behavior: "b", Args: []json.RawMessage{[]byte("1")}, Selector: sup.RoundRobin}.WithDefaults()
	manifest := sup.Spec{Children: []sup.ChildSpec{spec}}.WithDefaults()
	for _, v := range []any{
		fsm.Entry{Placements: make([]fsm.Placement, 1), Commands: []fsm.Command{
			{Report: &fsm.Report{}}, {NodeDown: &fsm.NodeDown{}}, {CarryOn: &fsm.CarryOn{}}, {Stage: &fsm.Stage{Children: manifest.Children}},
			{Request: &fsm.Request{}, StartSupervisor: &fsm.StartSupervisor{Spec: manifest}},
		}},
		sup.Event{Time: time.Now()},
		fsm.Child{Spec: &spec, LastExit: &fsm.Exit{}},
		lease.FromAgent{Hello: &lease.Hello{Holding: make([]lease.Held, 1)}, Renew: &lease.Renew{}},
		lease.ToAgent{Spawns: make([]lease.Spawn, 1), Stops: make([]lease.Stop, 1), Acks: make([]lease.Ack, 1)},
	} {
		if b, ok := fastcbor.TryAppend(nil, v); !ok || !fastcbor.TryDecode(b, reflect.New(reflect.TypeOf(v)).Interface()) {
			t.Errorf("%T takes the slow path (encoded: %t)", v, ok)
		}
	}
}
