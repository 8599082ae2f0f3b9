//go:build linux

package sockdiag

import (
	"net/netip"
	"slices"
	"testing"
)

func TestAcceptors(t *testing.T) {
	var all []Listener
	for i, addr := range []string{"::", "127.0.0.2", "0.0.0.0"} {
		all = append(all, Listener{Addr: netip.MustParseAddr(addr), Inode: Inode(i)})
	}
	for _, c := range []struct {
		to    string
		among int
		want  Inode
	}{{"127.0.0.1", 3, 2}, {"127.0.0.1", 2, 0}, {"127.0.0.2", 3, 1}, {"::1", 3, 0}} {
		if got := Acceptors(netip.MustParseAddr(c.to), all[:c.among]); !slices.Equal(got, []Inode{c.want}) {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
