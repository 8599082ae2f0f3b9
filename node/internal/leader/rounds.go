package leader

import (
	"slices"

	"github.com/hashicorp/raft"
)

// maxRounds bounds the rounds that wait for a majority. Agents repeat the renewals of older ones.
const maxRounds = 64

// rounds tracks confirmation rounds. A round proves that no later leader had been elected when it
// began, without writing to a disk (L8). It therefore also confirms every earlier round.
type rounds struct {
	last        uint64                   // number of the latest round
	open        []round                  // rounds without a majority, oldest first; at most maxRounds
	answered    map[raft.ServerID]uint64 // the newest round that each voter has confirmed
	lastConfirm uint64                   // the Machine's newest Confirm, which is numbered separately
}

type round struct {
	number      uint64
	lastConfirm uint64 // the Machine's newest Confirm when the round began
	voters      []raft.ServerID
	majority    int
	renewals    []renewal
}

// Quorum is a leader's view of the servers at the start of a round.
type Quorum struct {
	Servers []raft.Server // the latest configuration, which may be uncommitted
	Self    raft.ServerID
	Term    uint64 // the highest term that Self has saved, read after Servers
}

// Outcome is the effect of the rounds that have just succeeded.
type Outcome struct {
	Grants    []Granted
	Confirmed Confirmed // for the Machine, unless it is zero
}

// Begin begins a round for the queued renewals and for c. It returns the voters to ask for their
// term: the caller gets a number from Awaits, sends the request, and passes the reply to Answer.
//
// The leader's own term counts as an answer, so Begin calls quorum only after it has taken the
// renewals. quorum must not block. If it fails, the renewals are dropped.
func (r *Renewals) Begin(c Confirm, quorum func() (Quorum, error), now Instant) (ask []raft.ServerID, o Outcome) {
	r.mu.Lock()
	defer r.mu.Unlock()
	renewals := r.take()
	q, err := quorum()
	if err != nil || q.Term > r.term && r.mutant != RoundIgnoresOwnTerm { // the configuration may be another leader's
		return nil, o
	}
	s := &r.rounds
	s.last, s.lastConfirm = s.last+1, max(s.lastConfirm, c.Round)
	next := round{number: s.last, lastConfirm: s.lastConfirm, renewals: renewals}
	voters := 0
	for _, server := range q.Servers {
		if server.Suffrage == raft.Voter {
			voters++
		} else if r.mutant != RoundCountsNonvoters {
			continue
		}
		next.voters = append(next.voters, server.ID)
		if server.ID != q.Self {
			ask = append(ask, server.ID)
		}
	}
	next.majority = voters/2 + 1
	s.open = append(s.open[max(0, len(s.open)-maxRounds+1):], next)
	s.answered[q.Self] = s.last
	return ask, r.finishRounds(now)
}

// Awaits returns the number that a request sent now to voter would answer, or 0 if no round needs it.
func (r *Renewals) Awaits(voter raft.ServerID) uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := &r.rounds
	if len(s.open) == 0 || s.answered[voter] == s.last || !slices.Contains(s.open[len(s.open)-1].voters, voter) {
		return 0
	}
	return s.last
}

// Answer records the highest term that a voter had saved when it received the request for a round.
func (r *Renewals) Answer(voter raft.ServerID, round, term uint64, now Instant) Outcome {
	r.mu.Lock()
	defer r.mu.Unlock()
	if term > r.term && r.mutant != RoundIgnoresTerms {
		return Outcome{}
	}
	if r.mutant == RoundCountsEarlierAnswers {
		round = r.rounds.last + 1
	}
	r.rounds.answered[voter] = max(r.rounds.answered[voter], round)
	return r.finishRounds(now)
}

// finishRounds grants the renewals of the newest round that has a majority, and of those before it.
func (r *Renewals) finishRounds(now Instant) (o Outcome) {
	s := &r.rounds
	for i, p := range slices.Backward(s.open) {
		votes := 0
		for _, voter := range p.voters {
			if s.answered[voter] >= p.number {
				votes++
			}
		}
		if r.mutant == RoundWithoutMajority {
			votes++
		}
		if votes >= p.majority {
			for _, done := range s.open[:i+1] {
				o.Grants = append(o.Grants, r.grant(done.renewals, now)...)
			}
			o.Confirmed.Round = p.lastConfirm
			s.open = slices.Delete(s.open, 0, i+1)
			break
		}
	}
	return o
}
