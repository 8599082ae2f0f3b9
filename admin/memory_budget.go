package admin

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/supnode/supnode/internal/api/backend"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// maxLoad is the approximate memory budget of all requests in bytes. Requests beyond it fail with
	// busy.
	maxLoad = 192 << 20
	// bodyWeight is the memory cost of one body byte, held as JSON, as a manifest and as a log
	// entry.
	bodyWeight = 8
	// answerWeight is the memory cost of one byte of a list, held decoded and as JSON.
	answerWeight = 3
)

// memoryBudget tracks the memory held by requests.
type memoryBudget struct {
	held       atomic.Int64
	validation chan struct{} // serializes the validation of large bodies, which briefly needs much memory
}

// reservation is one request's memory reservation. Only the request's goroutine uses it.
type reservation struct {
	of         *memoryBudget
	bytes      int64
	validating bool // holds the validation lock
}

// take grows the reservation, or fails if the budget is exhausted.
func (s *reservation) take(bytes int) *sup.Problem {
	n := int64(bytes)
	if held := s.of.held.Add(n); held > maxLoad && held > n { // a lone request may exceed the budget
		s.of.held.Add(-n)
		return &sup.Problem{
			Code: sup.CodeBusy, Bound: maxLoad,
			Detail: fmt.Sprintf("requests in progress on this node already use %d MiB of memory", maxLoad>>20),
		}
	}
	s.bytes += n
	return nil
}

// beginValidation acquires the lock that serializes the validation of large bodies.
func (s *reservation) beginValidation(ctx context.Context) *sup.Problem {
	select {
	case s.of.validation <- struct{}{}:
		s.validating = true
		return nil
	case <-ctx.Done():
		return &sup.Problem{Code: sup.CodeBusy, Bound: 1, Detail: "the request was canceled while waiting for validation"}
	}
}

// endValidation releases the validation lock.
func (s *reservation) endValidation() {
	if s.validating {
		<-s.of.validation
		s.validating = false
	}
}

// release returns the reservation to the budget.
func (s *reservation) release() {
	s.endValidation()
	s.of.held.Add(-s.bytes)
}

type reservationKey struct{}

// endValidation releases the validation lock once a request's body is known to be valid.
func endValidation(ctx context.Context) {
	if s, ok := ctx.Value(reservationKey{}).(*reservation); ok {
		s.endValidation()
	}
}

// reserveResponse reserves memory for a response before it is written.
func reserveResponse(ctx context.Context, ans backend.Answer) error {
	s, ok := ctx.Value(reservationKey{}).(*reservation)
	if !ok {
		return nil
	}
	if p := s.take(answerWeight * ans.Bytes()); p != nil {
		return p
	}
	return nil
}
