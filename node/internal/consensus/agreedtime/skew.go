package agreedtime

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/supnode/supnode/internal/manifest/calendar"
	sup "github.com/supnode/supnode/supervisor"
)

// A clock is reported once it has differed from the agreed time by more than maxSkew for skewGrace.
const maxSkew, skewGrace = time.Minute, time.Minute

// Skew describes a voter whose clock differs from the agreed time.
type Skew struct {
	Voter sup.NodeName
	Ahead time.Duration // negative if it is behind

	first, last int64 // the readings that showed it, on the sampler's Clock
}

func (s Skew) String() string {
	direction := "ahead of"
	if s.Ahead < 0 {
		direction = "behind"
	}
	return fmt.Sprintf("its clock is %s %s the time on which the servers agree", s.Ahead.Abs().Round(time.Second), direction)
}

// recordSkews compares the readings of a round with its agreed offset. A voter that has not answered
// keeps its entry for as long as a sample lasts.
func (s *Sampler) recordSkews(readings []reading, agreed int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.skews, func(_ sup.NodeName, skew Skew) bool { return s.isOutdated(skew) })
	if s.skews == nil {
		s.skews = map[sup.NodeName]Skew{}
	}
	for _, r := range readings {
		ahead := time.Duration(r.wall - r.at - agreed)
		if ahead.Abs() <= maxSkew {
			delete(s.skews, r.voter)
			continue
		}
		skew, known := s.skews[r.voter]
		if !known {
			skew = Skew{Voter: r.voter, first: r.at}
		}
		skew.Ahead, skew.last = ahead, r.at
		s.skews[r.voter] = skew
	}
}

func (s *Sampler) isOutdated(skew Skew) bool {
	return s.Clock.Now()-skew.last > int64(calendar.SampleLifetime)
}

// Skews returns the voters whose clocks have been wrong for a minute, by name.
func (s *Sampler) Skews() (lasting []Skew) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, skew := range s.skews {
		if skew.last-skew.first >= int64(skewGrace) && !s.isOutdated(skew) {
			lasting = append(lasting, skew)
		}
	}
	slices.SortFunc(lasting, func(a, b Skew) int { return cmp.Compare(a.Voter, b.Voter) })
	return lasting
}
