package podman

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
)

func TestContainersWithoutNATAreFound(t *testing.T) {
	containers := map[netip.Addr]string{netip.MustParseAddr("10.88.0.2"): "a", netip.MustParseAddr("10.88.0.23"): "b"}
	for rules, want := range map[string]string{
		"-P POSTROUTING ACCEPT\n-A POSTROUTING -s 10.0.0.0/8 -o wg0 -j MASQUERADE":           "[a b]",
		`-A POSTROUTING -s 10.88.0.23/32 -m comment --comment "name: \"podman\"" -j CNI-f1d`: "[a]",
		"-A POSTROUTING -s 10.88.0.0/16 -j NETAVARK-1D87":                                    "[]",
		"\t\tip saddr 10.88.0.0/16 jump nv_2f25_10_88_0_0_nm16":                              "[]",
	} {
		got := unmasqueraded(containers, rules)
		if slices.Sort(got); fmt.Sprint(got) != want {
			t.Errorf("%s: got %v, want %s", rules, got, want)
		}
	}
}
