package podman

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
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

func TestFirewalldGetsTheBridgeBack(t *testing.T) {
	bin := t.TempDir()
	const script = `#!/bin/sh
[ "$6" != NameHasOwner ] || { [ -n "$ZONES" ] && exec echo b true; exec echo b false; }
[ "$ZONES" != denied ] || { echo 'Call failed: Access denied' >&2; exit 1; }
[ "$7" = addSource ] || exec printf %s "$ZONES"
echo "$9 ${10}" > "$ADDED"
[ -z "$REFUSAL" ] || { echo "$REFUSAL"; exit 1; }
`
	if err := os.WriteFile(filepath.Join(bin, "busctl"), []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	containers := []netip.Addr{netip.MustParseAddr("10.88.0.2"), netip.MustParseAddr("10.88.0.23")}
	bridges := []netip.Prefix{netip.MustParsePrefix("10.88.0.1/16"), netip.MustParsePrefix("10.89.0.1/24")}
	const repair = "trusted 10.88.0.0/16\n"
	for _, c := range []struct {
		zones, refusal, added string
		problems              int
	}{
		{zones: ""}, // firewalld does not run
		{zones: "denied", problems: 1},
		{zones: `a{sa{sas}} 1 "trusted" 1 "sources" 2 "192.0.2.0/24" "10.88.0.0/16"`},
		{zones: `a{sa{sas}} 1 "trusted" 1 "sources" 2 "10.88.0.2/32" "10.88.0.23/32"`},
		{zones: `a{sa{sas}} 1 "restricted" 1 "sources" 1 "10.88.0.0/16"`},
		{zones: `a{sa{sas}} 0`, added: repair},
		{zones: `a{sa{sas}} 1 "internal" 1 "sources" 1 "10.0.0.0/8"`, added: repair},
		{zones: `a{sa{sas}} 0`, refusal: "Call failed: ZONE_ALREADY_SET", added: repair},
		{zones: `a{sa{sas}} 0`, refusal: "Call failed: Access denied", added: repair, problems: 1},
	} {
		file := filepath.Join(t.TempDir(), "added")
		t.Setenv("ADDED", file)
		t.Setenv("ZONES", c.zones)
		t.Setenv("REFUSAL", c.refusal)
		problems := trustBridges(t.Context(), containers, bridges)
		if added, _ := os.ReadFile(file); string(added) != c.added || len(problems) != c.problems {
			t.Errorf("%+v: the node added %q, and reports %q", c, added, problems)
		}
	}
}
