package election

import (
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/peers"
)

// Leadership is not transferred to a server that lags or has a slow disk, because Raft accepts no
// entries until the transfer ends.
func TestTransferCandidateEligibility(t *testing.T) {
	t.Parallel()
	m := &Manager{peers: &peers.Client{}}
	m.peers.SetLease(fsm.Lease{TTL: int64(3 * time.Second), H: int64(500 * time.Millisecond)})
	req := LeadRequest{Log: 403, Applied: 400}
	for says, r := range map[string]LeadReply{
		"":                  {Log: 403, Applied: 401, Write: 10 * time.Millisecond},
		"entry 10 of 403":   {Log: 10, Applied: 10},
		"applying entry 9":  {Log: 403, Applied: 9},
		"its disk is slow":  {Log: 403, Applied: 400, Write: 500 * time.Millisecond},
		"a write took 1m0s": {Log: 500, Applied: 500, Write: time.Minute},
		"its log lags at ":  {},
	} {
		if why := m.unfit(req, r); !strings.Contains(why, says) || (why == "") != (says == "") {
			t.Errorf("%+v: %q, want %q", r, why, says)
		}
	}
}
