package podman

import (
	"fmt"
	"strings"
	"testing"
)

func TestEgressRulesPrecedeOnlyTheDefault(t *testing.T) {
	own := strings.Join(egressRules, ";")
	for chain, want := range map[string]string{ // the policy and the rules; the positions of the insertions
		"ACCEPT":                                "[]",
		"ACCEPT;-i podman0 -j DROP":             "[]",
		"DROP":                                  "[1 1]",
		"DROP;-j DOCKER-USER;-j DOCKER-FORWARD": "[3 3]",
		"DROP;-j ufw-before-forward;-j ufw-after-logging-forward;-j ufw-reject-forward": "[2 2]",
		"ACCEPT;-j REJECT --reject-with icmp-host-prohibited":                           "[1 1]",
		"DROP;-m comment --comment netavark -j NETAVARK_FORWARD":                        "[]",
		"DROP;" + own:            "[]",
		"DROP;" + egressRules[0]: "[2]",
	} {
		var positions []string
		for _, args := range egressInsertions("-P FORWARD " + strings.ReplaceAll(chain, ";", "\n-A FORWARD ") + "\n") {
			positions = append(positions, strings.Fields(args)[3])
		}
		if fmt.Sprint(positions) != want {
			t.Errorf("%s: got %v, want %s", chain, positions, want)
		}
	}
}

func TestDroppingChainsAreReported(t *testing.T) {
	const format = "table inet netavark {\n\tip saddr 10.88.0.0/16 accept\n}\n" +
		"table %s {\n\tchain %s {\n\t\ttype filter hook %s priority filter; policy %s;\n\t\t%s\n\t}\n}\n"
	for fields, want := range map[[5]any]int{
		{"inet filter", "forward", "forward", "drop", ""}:                         1,
		{"inet filter", "forward", "forward", "drop", `iifname "podman0" accept`}: 0,
		{"inet filter", "forward", "forward", "accept", ""}:                       0,
		{"inet filter", "input", "input", "drop", ""}:                             0,
		{"ip filter", "FORWARD", "forward", "drop", ""}:                           0,
		{"ip6 filter", "FORWARD", "forward", "drop", ""}:                          0,
	} {
		if got := droppingChains(fmt.Sprintf(format, fields[:]...)); len(got) != want {
			t.Errorf("%v: got %q", fields, got)
		}
	}
}

// Any rule for a bridge ends the report, so the advice must suit both of Podman's network backends.
func TestAdvisedRulesNameBothBridges(t *testing.T) {
	advice := fmt.Sprint(droppingChains("table inet filter {\nchain forward { type filter hook forward priority 0; policy drop;\n}\n}"))
	for _, want := range []string{"iifname { podman0, cni-podman0 }", "oifname { podman0, cni-podman0 }"} {
		if !strings.Contains(advice, want) {
			t.Errorf("the advice is %q, want a rule with %q", advice, want)
		}
	}
}

// No listing may put its own text into a rule, or quotes into the suggested command.
func FuzzForwardListings(f *testing.F) {
	f.Add("")
	f.Add("-P FORWARD DROP\ntable ip a {\nchain b { hook forward ; policy drop;\n}")
	f.Fuzz(func(t *testing.T, listing string) {
		for _, args := range egressInsertions(listing) {
			if rule := strings.SplitN(args, " ", 5)[4]; rule != egressRules[0] && rule != egressRules[1] {
				t.Error(args)
			}
		}
		for _, problem := range droppingChains(listing) {
			if strings.Count(problem, "'") != 2 {
				t.Error(problem)
			}
		}
	})
}
