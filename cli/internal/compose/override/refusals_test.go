package override

import "testing"

func TestHostPathIsRefusedOnlyIfEveryNodeSaysSo(t *testing.T) {
	const missing = "volume /srv/db does not exist on this node; create it, or pin the child to a node that has it"
	const first = "child shop/db cannot start: n1: " + missing
	for refusal, want := range map[string]bool{
		"":    false,
		first: true,
		first + "; each of n2, n3 reports: volume /mnt/db is not allowed on this node; add it (now: /a, /b)": true,
		first + "; n2: image x is not allowed on this node":                                                  false,
	} {
		if got := AllNodesRefusePath(refusal); got != want {
			t.Errorf("%q: got %t", refusal, got)
		}
	}
}
