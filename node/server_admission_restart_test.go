package node

import (
	"strings"
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

func TestRestartBeforeUpgradeNamesMissingStep(t *testing.T) {
	got := restartNeedsUpgrade(nil).Error()
	if !strings.Contains(got, "run `supnode cluster upgrade`, then retry") || strings.Contains(got, "ordinary") {
		t.Errorf("without older nodes: %s", got)
	}
	got = restartNeedsUpgrade([]sup.NodeReason{{Node: "a1"}}).Error()
	if !strings.Contains(got, "not supported by a1") || !strings.Contains(got, "systemctl restart supnode") {
		t.Errorf("with an older node: %s", got)
	}
}

func TestRestartAdviceDependsOnClusterVersion(t *testing.T) {
	for version, inPlace := range map[int]bool{3: false, 4: true} {
		if got := restartAdvice([]string{"n1"}, version); strings.Contains(got, "nodes restart") != inPlace {
			t.Errorf("version %d: %s", version, got)
		}
	}
}
