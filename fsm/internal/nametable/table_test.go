package nametable

import (
	"fmt"
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

func TestNamesFollowTheirHolders(t *testing.T) {
	table, a, b := New(), sup.Key{Supervisor: "app", Child: "a"}, sup.Key{Supervisor: "app", Child: "b"}
	want := func(text string) {
		t.Helper()
		if got := fmt.Sprint(table.Sorted(), table.Of(a), table.Of(b)); got != text {
			t.Fatalf("got %s, want %s", got, text)
		}
		if err := table.Check(func(sup.Key) bool { return true }); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"y", "z", "x"} {
		table.Assign(name, a)
	}
	before := table.Of(a)
	table.Assign("y", b)
	want("[x y z] [x z] [y]")
	if k, _ := table.Holder("y"); k != b || fmt.Sprint(before) != "[x y z]" {
		t.Fatalf("y is held by %s, and an earlier result became %s", k, before)
	}
	if table.Check(func(k sup.Key) bool { return k != b }) == nil {
		t.Fatal("Check accepts an invalid holder")
	}
	table.ReleaseAll(func(k sup.Key) bool { return k == a })
	want("[y] [] [y]")
	table.Release("unknown", "y")
	want("[] [] []")
}
