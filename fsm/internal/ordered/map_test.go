package ordered

import (
	"math/rand/v2"
	"slices"
	"testing"
)

type record struct{ key, value int }

// The map grows and shrinks in waves, so that it is compacted and emptied several times.
func TestMapMatchesSlice(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	m := NewMap(func(r *record) int { return r.key })
	var want []*record
	for step := range 6000 {
		switch i, growing := random.IntN(max(len(want), 1)), step%1000 < 400; {
		case len(want) == 0 || growing && step%4 != 0:
			want = append(want, &record{key: step})
			Add(&m, want[len(want)-1])
		case step%5 == 0:
			want[i] = &record{key: want[i].key, value: step}
			Set(&m, want[i])
		default:
			Delete(&m, want[i].key)
			if m.Get(want[i].key) != nil {
				t.Fatalf("step %d: a deleted record is found", step)
			}
			want = slices.Delete(want, i, i+1)
		}
		if !slices.Equal(slices.Collect(m.All()), want) {
			t.Fatalf("step %d: All() = %v, want %v", step, slices.Collect(m.All()), want)
		}
		if !slices.Equal(Copy(&m), want) {
			t.Fatalf("step %d: Copy() = %v, want %v", step, Copy(&m), want)
		}
		if m.Len() != len(want) {
			t.Fatalf("step %d: Len() = %d, want %d", step, m.Len(), len(want))
		}
		if len(Rows(&m)) > 2*len(want)+minHoles {
			t.Fatalf("step %d: %d rows hold %d records", step, len(Rows(&m)), len(want))
		}
		if len(want) > 0 && (First(&m) != want[0] || Last(&m) != want[len(want)-1]) {
			t.Fatalf("step %d: the first and last records are %v and %v, want %v and %v",
				step, First(&m), Last(&m), want[0], want[len(want)-1])
		}
		for i, r := range want {
			if m.Get(r.key) != r {
				t.Fatalf("step %d: Get(%d) = %v, want %v", step, r.key, m.Get(r.key), r)
			}
			if i > 0 && Position(&m, want[i-1].key) >= Position(&m, r.key) {
				t.Fatalf("step %d: record %d is not after record %d, want the order of insertion",
					step, r.key, want[i-1].key)
			}
		}
	}
}
