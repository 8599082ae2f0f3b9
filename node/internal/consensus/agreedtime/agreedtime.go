// Package agreedtime gives the leader a wall time that does not depend on its own clock. A leader
// whose clock is a year ahead would otherwise fire every schedule early and block it for a year.
package agreedtime

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/supnode/supnode/internal/host/clock"
	"github.com/supnode/supnode/internal/manifest/calendar"
	"github.com/supnode/supnode/node/internal/leader"
	sup "github.com/supnode/supnode/supervisor"
)

// retryInterval replaces calendar.SampleInterval after a round without agreement.
const retryInterval = time.Second

// Offset returns what a test has added to the wall clocks of all nodes through an optional method of
// their Clock, and a channel that is closed when that changes. A local node's clock adds nothing, but
// closes the channel after a pause. For other clocks, Offset returns 0 and nil.
func Offset(c clock.Clock) (offset time.Duration, stepped <-chan struct{}) {
	if c, ok := c.(interface {
		WallOffset() (time.Duration, <-chan struct{})
	}); ok {
		return c.WallOffset()
	}
	return 0, nil
}

// Sampler reads the voters' clocks. Its methods are safe for concurrent use.
type Sampler struct {
	Clock  clock.Clock
	Voters func() []sup.NodeName
	// Read returns a voter's wall clock in Unix nanoseconds, or 0 if it does not answer in time.
	Read func(context.Context, sup.NodeName) int64

	mu      sync.Mutex
	agreed  leader.TimeAgreed
	problem string // why the last round found no agreement
	skews   map[sup.NodeName]Skew
}

// Run samples the clocks and publishes each agreement, until ctx is done.
func (s *Sampler) Run(ctx context.Context, publish func(leader.TimeAgreed)) {
	for ctx.Err() == nil {
		wait := calendar.SampleInterval
		ahead, stepped := Offset(s.Clock)
		if !s.sample(ctx, ahead, publish) {
			wait = retryInterval
		}
		due, release := s.Clock.After(s.Clock.Now() + int64(wait))
		select {
		case <-ctx.Done():
		case <-due:
		case <-stepped:
		}
		release()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.agreed, s.problem, s.skews = leader.TimeAgreed{}, "", nil
}

type reading struct {
	voter    sup.NodeName
	wall, at int64
}

func (s *Sampler) sample(ctx context.Context, ahead time.Duration, publish func(leader.TimeAgreed)) (agreed bool) {
	voters := s.Voters()
	readings := make(chan reading, len(voters))
	for _, v := range voters {
		go func() { readings <- reading{v, s.Read(ctx, v), s.Clock.Now()} }()
	}
	var offsets []int64
	var report []string
	var answers []reading
	var offset int64
	for i := range voters {
		r, text := <-readings, "no answer"
		if r.wall != 0 {
			offsets, text = append(offsets, r.wall-r.at), time.Unix(0, r.wall).UTC().Format(time.RFC3339)
			answers = append(answers, r)
		}
		report = append(report, fmt.Sprintf("%s: %s", r.voter, text))
		offset, agreed = calendar.Agree(offsets, len(voters))
		// A new leader does not wait for the answer of the server whose failure it replaces.
		if _, valid := s.Now(); agreed && (!valid || i == len(voters)-1) {
			t := leader.TimeAgreed{Offset: offset + int64(ahead), Until: r.at + int64(calendar.SampleLifetime)}
			s.mu.Lock()
			s.agreed, s.problem = t, ""
			s.mu.Unlock()
			publish(t)
		}
	}
	if agreed {
		s.recordSkews(answers, offset)
	} else {
		slices.Sort(report)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.problem = fmt.Sprintf("no majority of the servers' clocks agree within %s (%s); check their time synchronization",
			calendar.MaxSkew, strings.Join(report, ", "))
	}
	return agreed
}

// Now returns the agreed time, or the local time and false if there is none.
func (s *Sampler) Now() (time.Time, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now := s.Clock.Now(); now < s.agreed.Until {
		return time.Unix(0, now+s.agreed.Offset), true
	}
	return time.Now(), false
}

// Problem explains why a running sampler has no agreed time, or returns "".
func (s *Sampler) Problem() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.Clock.Now() < s.agreed.Until {
		return ""
	}
	return s.problem
}
