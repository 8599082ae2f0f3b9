package election

import (
	"fmt"
	"strings"
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

// parseResults reads a word for each server, with a letter for each target: "+" has connected, "x" has
// failed, "o" has failed for a reason of its own, and "." has not dialed. The followers that run get the lease.
func parseResults(matrix string, lease leaseState) (r portResults) {
	name := func(i int) sup.NodeName { return sup.NodeName(fmt.Sprint("n", i+1)) }
	replies := map[rune]DialReply{'+': {}, 'x': {Failure: "timeout"}, 'o': {OwnFailure: "no files"}}
	for i, row := range strings.Fields(matrix) {
		s := testedServer{name: name(i), dials: map[sup.NodeName]DialReply{}}
		for j, letter := range row {
			if reply, dialed := replies[letter]; dialed {
				s.dials[name(j)], s.lease = reply, lease
			}
		}
		r = append(r, s)
	}
	return r
}

func TestL10PortResults(t *testing.T) {
	const never = noLease - 1
	for name, c := range map[string]struct {
		matrix, faults string
		transfersWith  leaseState // the best lease of the followers with which n1 hands over
	}{
		"all open":                      {".++ +.+ ++.", "", never},
		"nobody answers":                {".xx ... ...", "", never},
		"closed follower":               {".+x +.x ++.", "n3 closed", never},
		"closed leader":                 {".++ x.+ x+.", "n1 closed", timelyLease},
		"closed leader and follower":    {".x+ x.+ xx.", "n1 closed, n2 closed", lateLease},
		"all closed":                    {".xx x.x xx.", "n1 closed, n2 closed, n3 closed", never},
		"leader cannot dial":            {".xx +.+ ++.", "n1 cannot dial", never},
		"leader has no connections":     {".xx x.+ x+.", "n1 cannot dial, n1 closed", noLease},
		"the same, after a restart":     {".xx x.+ ...", "n1 cannot dial, n1 closed", noLease},
		"both followers cannot dial":    {".++ x.x xx.", "n2 cannot dial, n3 cannot dial", never},
		"two servers, one witness":      {".+x x.x ...", "n1 link", lateLease},
		"two servers, no descriptors":   {".+x o.o ...", "n2 cannot dial", never},
		"one link is cut":               {".x+ x.+ ++.", "", never},
		"leader cannot dial one":        {".x+ +.+ ++.", "n2 link", never},
		"two of five cannot connect":    {".++++ x.+++ x+.++ +++.+ ++++.", "", never},
		"only two of five can connect":  {".+++x x.++x x+.+x +++.x .....", "n1 closed", timelyLease},
		"two of five cannot dial":       {".+++x x.xxx xx.xx +++.x .....", "n2 cannot dial, n3 cannot dial", never},
		"only half of four can connect": {".+++ x.++ x+.+ +++.", "n1 closed", timelyLease},
	} {
		var faults []string
		for _, f := range parseResults(c.matrix, timelyLease).faults() {
			faults = append(faults, fmt.Sprint(f.Server, []string{" closed", " cannot dial", " link"}[f.Kind]))
		}
		if got := strings.Join(faults, ", "); got != c.faults {
			t.Errorf("%s: the faults are %q, want %q", name, got, c.faults)
		}
		for lease := noLease; lease <= timelyLease; lease++ {
			r := parseResults(c.matrix, lease)
			transfers := r.needsTransfer(true) && len(r.successors(lease == timelyLease)) > 0
			if transfers != (lease <= c.transfersWith) {
				t.Errorf("%s: with lease state %d, the transfer is %t", name, lease, transfers)
			}
		}
	}
}

func TestL10LeaderStaysWithoutEnoughEvidence(t *testing.T) {
	if parseResults(".++ x.+ x+.", timelyLease).needsTransfer(false) {
		t.Error("one failed test has deposed a leader whose renewals are timely")
	}
	if len(parseResults(".+x x.x ...", noLease).successors(true)) > 0 {
		t.Error("one witness has deposed a leader that grants leases to agents")
	}
}
