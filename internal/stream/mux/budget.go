package mux

import "sync"

// A Budget limits the connections of several users, each of which has a Share.
type Budget struct {
	mu             sync.Mutex // also guards the shares
	limit, reserve int
	used           int // in halves of a connection
	refused        bool
}

// NewBudget returns a budget of limit connections, without reserves.
func NewBudget(limit int) *Budget { return &Budget{limit: limit} }

// Set sets how many connections the users have in common, and how many more each has for itself.
func (b *Budget) Set(limit, reserve int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.limit, b.reserve = limit, reserve
}

// Refused reports whether a user has found no room since the last call.
func (b *Budget) Refused() (refused bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	refused, b.refused = b.refused, false
	return refused
}

// NewShare adds a user.
func (b *Budget) NewShare() *Share { return &Share{budget: b} }

// A Share is one user's access to a Budget.
type Share struct {
	budget   *Budget
	reserved int
}

// Take counts a connection until release is called. It returns nil if there is no room.
func (s *Share) Take() (release func()) { return s.take(2) }

// TakeHalf is like Take for a connection that needs one socket instead of two, because its client is a
// stream. It takes half as much of the common limit.
func (s *Share) TakeHalf() (release func()) { return s.take(1) }

func (s *Share) take(n int) (release func()) {
	b := s.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	var count *int
	switch {
	case b.used+n <= 2*b.limit:
		count = &b.used
	case s.reserved < b.reserve:
		count, n = &s.reserved, 1
	default:
		b.refused = true
		return nil
	}
	*count += n
	return func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		*count -= n
	}
}
