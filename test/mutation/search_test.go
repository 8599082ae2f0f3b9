package mutation

import (
	"os/exec"
	"regexp"
	"testing"
)

// searchedFaults undo fixes that TestWholeSystem must find without their directed tests.
var searchedFaults = []fault{
	{"agent_reads_from_first_server", "node/request_read.go",
		"range n.readCandidates(source.Name) {", "range n.peers.Book.All() {",
		"TestAgentLeavesItsFaultyReadSource"},
	{"leadership_waits_for_its_tasks", "node/internal/consensus/election/manager.go",
		"	m.peers.Port.SetTerm(0)\n", "	wg.Wait()\n	m.peers.Port.SetTerm(0)\n",
		"node/TestAgentsLeaveLeaderWhoseDiskHangsDuringJoin"},
	// The timer that repeats the check of the history also ends the wait, so this removes both.
	{"follow_misses_removal", "node/api_events.go",
		" || n.currentServer() != s { // a removal or a stall may have preceded After\n" +
			"			continue\n		}\n		var checkAgain <-chan time.Time\n		if a.LastEvent < since {",
		" {\n			continue\n		}\n		var checkAgain <-chan time.Time\n		if false {",
		"TestFollowContinuesOnRemovedServer"},
	{"sent_call_frees_its_key", "node/internal/actors/courier/pending_call.go",
		"if id <= l.sent {", "if id < l.sent {",
		"TestRule_S41_CallThatEndsInTheQueueIsNeverWritten"},
	{"entity_answers_before_its_commit", "actor/group.go",
		"if !g.isOpen() && g.failure == nil {", "if g.failure == nil {",
		"actor/entity/TestNothingLeavesBeforeItsCommit"},
}

// searchedScenarios concentrates the search for a rare fault on one scenario. About 1 % of that scenario's
// schedules show the fault, so a search of all scenarios would sometimes miss it.
var searchedScenarios = map[string]string{"leadership_waits_for_its_tasks": "fault during a join"}

func TestSearchFindsUndoneFixes(t *testing.T) {
	if !*inject {
		t.Skip("compiles a package for each fault; run it with -inject")
	}
	violation := regexp.MustCompile(`--- FAIL: TestWholeSystem/\d+.*\n.*`)
	for _, f := range searchedFaults {
		t.Run(f.name, func(t *testing.T) {
			cmd := exec.CommandContext(t.Context(), "go", "test", "-tags", "integration", "-overlay", f.overlay(t), "-vet=off", "-timeout", "30m",
				"-failfast", "-run", "^TestWholeSystem$", "./node", "-whole.seeds", "1000", "-whole.scenario", searchedScenarios[f.name])
			cmd.Dir = root
			out, _ := cmd.CombinedOutput()
			if !violation.Match(out) {
				t.Fatalf("no schedule failed:\n%s", out)
			}
			t.Logf("%s", violation.Find(out))
		})
	}
}
