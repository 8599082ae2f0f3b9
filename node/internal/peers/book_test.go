package peers

import (
	"slices"
	"testing"
)

// A node dials a server at its last working address, but refers others to the advertised address,
// because its own route may not work for them.
func TestAdvertisedAddressIsShared(t *testing.T) {
	t.Parallel()
	b := NewBook([]Server{{"n1", "localhost:7101"}}, nil)
	if got := b.Advertised("n1"); got != "" {
		t.Errorf("before any contact, others are sent to %q", got)
	}
	b.Update([]Server{{"n1", "10.0.0.1:7101"}})
	b.MarkReachable("n1", "localhost:7101")
	if own, said := b.Addr("n1"), b.Advertised("n1"); own != "localhost:7101" || said != "10.0.0.1:7101" {
		t.Errorf("it dials %s and sends others to %s", own, said)
	}
}

// An address learned from another server may be unreachable. A working address, the configured
// address and the advertised address take precedence.
func TestSecondHandAddressIsTriedLast(t *testing.T) {
	t.Parallel()
	b := NewBook([]Server{{"n1", "gateway:7101"}}, nil)
	b.AddHint("n1", "10.0.0.1:7101")
	b.AddHint("n4", "10.0.0.4:7101")
	if got := b.Addrs("n1"); !slices.Equal(got, []string{"gateway:7101", "10.0.0.1:7101"}) {
		t.Errorf("n1 is dialed at %q", got)
	}
	if all := b.All(); len(all) != 2 || all[1] != (Server{"n4", "10.0.0.4:7101"}) {
		t.Errorf("a leader missing from the config file is not dialed: %v", all)
	}
	b.MarkReachable("n1", "10.0.0.1:7101")
	if got := b.Addr("n1"); got != "10.0.0.1:7101" {
		t.Errorf("n1 answered at 10.0.0.1:7101, and is asked at %s", got)
	}
}

func TestClientsAreNotReferredToAWildcardAddress(t *testing.T) {
	for _, c := range []struct{ listen, advertised, want string }{
		{"0.0.0.0:8101", "10.0.0.1:7101", "10.0.0.1:8101"},
		{":8101", "n1.example:7101", "n1.example:8101"},
		{"[::]:8101", "[fd00::1]:7101", "[fd00::1]:8101"},
		{"admin.example:8101", "10.0.0.1:7101", "admin.example:8101"},
		{"", "10.0.0.1:7101", ""},
	} {
		if got := AdminAddr(c.listen, c.advertised); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestFailedServerIsTriedLastUntilItAnswers(t *testing.T) {
	t.Parallel()
	n1, n2 := Server{"n1", "localhost:7101"}, Server{"n2", "localhost:7102"}
	b := NewBook([]Server{n1, n2}, nil)
	b.MarkFailed(n1.Name)
	if got := b.ByHealth(); !slices.Equal(got, []Server{n2, n1}) {
		t.Errorf("after n1 has failed, the order is %v", got)
	}
	b.MarkReachable(n1.Name, n1.Addr)
	if got := b.ByHealth(); !slices.Equal(got, []Server{n1, n2}) {
		t.Errorf("after n1 has answered, the order is %v", got)
	}
}
