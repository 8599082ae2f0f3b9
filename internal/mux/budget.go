package mux

import "sync"

// A Budget limits the connections of several users, each of which has a Share.
type Budget struct {
	mu             sync.Mutex // also guards the shares
	limit, reserve int
	used           int
}

// NewBudget returns a budget of limit connections, without reserves.
func NewBudget(limit int) *Budget { return &Budget{limit: limit} }

// Set sets how many connections the users have in common, and how many more each has for itself.
func (b *Budget) Set(limit, reserve int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.limit, b.reserve = limit, reserve
}

// NewShare adds a user.
func (b *Budget) NewShare() *Share { return &Share{budget: b} }

// A Share is one user's access to a Budget.
type Share struct {
	budget   *Budget
	reserved int
}

// Take counts a connection until release is called. It returns nil if there is no room.
func (s *Share) Take() (release func()) {
	b := s.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	var count *int
	switch {
	case b.used < b.limit:
		count = &b.used
	case s.reserved < b.reserve:
		count = &s.reserved
	default:
		return nil
	}
	*count++
	return func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		*count--
	}
}
