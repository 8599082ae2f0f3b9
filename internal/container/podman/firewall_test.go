package podman

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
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

func TestContainersOutsideTheZonesOfFirewalldAreFound(t *testing.T) {
	containers := map[netip.Addr]string{netip.MustParseAddr("10.88.0.2"): "a", netip.MustParseAddr("10.88.0.23"): "b"}
	networks := []netip.Prefix{netip.MustParsePrefix("10.0.0.1/8"), netip.MustParsePrefix("10.88.0.1/16")}
	for zones, want := range map[string]string{
		`a{sa{sas}} 0`: "[a b]",
		`a{sa{sas}} 1 "internal" 2 "interfaces" 1 "eth1" "sources" 1 "10.0.0.0/8"`: "[a b]",
		`a{sa{sas}} 1 "trusted" 1 "sources" 1 "10.88.0.23/32"`:                     "[a]",
		`a{sa{sas}} 1 "trusted" 1 "sources" 2 "192.0.2.0/24" "10.88.0.0/16"`:       "[]",
	} {
		got := outsideZones(containers, zones, networks)
		if slices.Sort(got); fmt.Sprint(got) != want {
			t.Errorf("%s: got %v, want %s", zones, got, want)
		}
	}
}

func TestFailedRepairOfFirewalldIsReportedAndSlowsDown(t *testing.T) {
	bin := t.TempDir()
	zones, reloads := filepath.Join(bin, "zones"), filepath.Join(bin, "reloads")
	write := func(path, text string) {
		if err := os.WriteFile(path, []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	write(filepath.Join(bin, "busctl"), "#!/bin/sh\ncat "+zones)
	write(filepath.Join(bin, "podman"), "#!/bin/sh\necho $* >> "+reloads)
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	e := &Engine{config: Config{Log: hclog.NewNullLogger()}}
	bridged := func() map[netip.Addr]string { return map[netip.Addr]string{netip.MustParseAddr("10.88.0.2"): "web"} }

	var repair zoneRepair
	write(zones, "a{sa{sas}} 0")
	for range 4 {
		if problem := repair.run(t.Context(), e, bridged); !strings.Contains(problem, "firewalld has lost") {
			t.Errorf("after a reload that did not help, the problem is %q", problem)
		}
	}
	if text, _ := os.ReadFile(reloads); strings.Count(string(text), "network reload web") != 2 {
		t.Errorf("four quick checks ran podman with\n%swant two reloads", text)
	}
	write(zones, `a{sa{sas}} 1 "trusted" 1 "sources" 1 "10.88.0.2/32"`)
	if problem := repair.run(t.Context(), e, bridged); problem != "" {
		t.Errorf("after a repair by hand, the problem is %q", problem)
	}
}
