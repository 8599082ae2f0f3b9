package stored

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

type box[T any] struct{ V T }

func verify(t testing.TB, state any) error {
	b, err := json.Marshal(state)
	if err != nil {
		t.Fatal(err)
	}
	return Verify(Wrap(state, b), state, Defaults{})
}

func TestVerifyRejectsStateThatWouldChange(t *testing.T) {
	type secret struct{ n int }
	type left struct{ ID int }
	type right struct{ ID int }
	type ambiguous struct {
		left
		right
	}
	type stamped struct {
		time.Time
		Note string
	}
	counter := &box[atomic.Int64]{}
	counter.V.Store(1)
	for want, state := range map[string]any{
		"of type error":                    box[error]{errors.New("declined")},
		"big.Int":                          map[string]big.Int{"a": *big.NewInt(5)},
		"state.V would change from int to": box[any]{1},
		`state["a"] would change from`:     map[string]any{"a": left{1}},
		"from *stored.left to map":         box[any]{&left{1}},
		"state.V[1] is a stored.secret":    box[[]secret]{[]secret{{}, {1}}},
		"state.V is a atomic.Int64":        counter,
		"not UTF-8":                        box[string]{"\xff"},
		`state["\xff"] would change`:       map[string]int{"\xff": 1},
		"state.left.ID would change":       ambiguous{left{1}, right{2}},
		"state.Note would change":          stamped{time.Now(), "lost"},
	} {
		if err := verify(t, state); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%T: got %v, want %q", state, err, want)
		}
	}
}

func TestVerifyAcceptsOrdinaryState(t *testing.T) {
	type state struct {
		sync.Mutex
		Empty   []int    `json:",omitempty"`
		Ignored chan int `json:"-"`
		Days    map[time.Time]*big.Int
		Addr    netip.Addr
		Raw     json.RawMessage
		Any     any
		Nothing *[]int
		Err     error
		cache   int
	}
	type date struct{ time.Time }
	s := &state{
		Empty: []int{}, Ignored: make(chan int), Days: map[time.Time]*big.Int{time.Now(): big.NewInt(5)}, Addr: netip.IPv6Loopback(),
		Raw: json.RawMessage(`{ "a": 1 }`), Any: map[string]any{"a": []any{1.5, "b", nil}}, Nothing: new([]int), cache: 1,
	}
	s.Lock()
	defer s.Unlock()
	for _, state := range []any{s, &s, (*state)(nil), nil, 7, box[date]{date{time.Now()}}} {
		if err := verify(t, state); err != nil {
			t.Errorf("verifying a %T returned %v, want no error", state, err)
		}
	}
	if DefaultsOf(&box[*box[any]]{&box[any]{new(int)}}).prepared == nil || DefaultsOf(s).prepared != nil {
		t.Error("only a pointer in an interface makes a state prepared")
	}
}

func BenchmarkVerify(b *testing.B) {
	state := map[string]box[int]{}
	for i := range 50 {
		state[fmt.Sprint("account-", i)] = box[int]{i}
	}
	for b.Loop() {
		verify(b, state)
	}
}

// writeOnly can be encoded as a string, which the receiver of an argument may decode as one.
type writeOnly struct{ n int }

func (w writeOnly) MarshalText() ([]byte, error) { return fmt.Append(nil, w.n), nil }

func TestVerifyArgument(t *testing.T) {
	type hidden struct{ port int }
	type options map[string]any
	type mixed struct {
		Level  writeOnly
		Hidden hidden
	}
	for _, c := range []struct {
		arg      any
		rejected bool
	}{
		{hidden{1}, true}, {map[string]any{"a": []any{hidden{1}}}, true}, {box[any]{1}, true}, {"\xff", true},
		{map[string]any{"port": 8080, "b": box[int]{1}}, false}, {writeOnly{1}, false}, {json.RawMessage(`{"a": 1}`), false},
		{nil, false}, {time.Second, false},
		{options{"port": 1}, false}, {&options{"port": 1}, false}, {[]options{{"port": 1}}, false}, {map[string][]any{"a": {1}}, false},
		{[]options{{"a": hidden{1}}}, true}, {options{"\xff": 1}, true}, {[]error{errors.New("lost")}, true},
		{box[writeOnly]{writeOnly{1}}, false}, {[]writeOnly{{1}}, false}, {mixed{writeOnly{1}, hidden{1}}, true},
	} {
		encoded, _ := json.Marshal(c.arg)
		if err := VerifyArgument(encoded, c.arg); (err != nil) != c.rejected {
			t.Errorf("VerifyArgument(%#v) = %v, want rejected = %t", c.arg, err, c.rejected)
		}
	}
}
