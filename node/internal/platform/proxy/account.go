package proxy

import (
	"maps"
	"sync/atomic"

	"github.com/supnode/supnode/internal/stream/mux"
)

const (
	// maxShared bounds the connections that all accounts have in common.
	maxShared = 30720
	// maxReserve is how many more each can have, unless there are too few descriptors.
	maxReserve = 64
	// An account whose commands are slow to accept can take only a part of the node's concurrent dials,
	// and of those on a carrier.
	accountLocalDials, accountRemoteDials = maxDials / 4, mux.MaxPending / 2
)

// account holds the limits and counters of one listener. On the node of a backend, it also limits the
// connections that other nodes have accepted.
type account struct {
	slots                   *mux.Share
	localDials, remoteDials chan struct{}
	listeners               atomic.Int64
	open                    atomic.Int64 // clients

	// Since the last report.
	connections, errors atomic.Uint64
	lastError           atomic.Pointer[error]
	volume              mux.Volume
}

// fail counts a client that could not be served.
func (a *account) fail(err error) {
	a.lastError.Store(&err)
	a.errors.Add(1)
}

// account returns the account of a listener. Only the goroutine that receives messages may call it.
func (s *server) account(l Listener) *account {
	l = l.counted()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.accounts[l] == nil {
		s.accounts[l] = &account{slots: s.budget.NewShare(),
			localDials: make(chan struct{}, accountLocalDials), remoteDials: make(chan struct{}, accountRemoteDials)}
	}
	return s.accounts[l]
}

// configure replaces the table, and drops the accounts that are no longer used.
func (s *server) configure(c *Config) {
	used := make(map[Listener]bool, len(c.Services.Routes))
	t := newTable(c, func(l Listener) *account {
		used[l] = true
		return s.account(l)
	})
	s.mu.Lock()
	maps.DeleteFunc(s.accounts, func(l Listener, a *account) bool { return !used[l] && a.listeners.Load() == 0 })
	// A connection takes up to two descriptors, and a tenth of them is left for sockets and carriers.
	s.budget.Set(min(maxShared, c.Files/4), max(1, min(maxReserve, c.Files/5/max(1, len(s.accounts)))))
	s.mu.Unlock()
	if old := s.table.Swap(t); old != nil {
		close(old.outdated)
		s.router.proxy.Retain(t.servesReplica)
		s.router.streams.closeUnchecked(t)
	}
}

// report is the proxy's sign of life.
type report struct {
	Open     int64 // connections, from clients and from other nodes
	Stats    []stats
	Full     bool // a limit of connections was reached
	Requests requests
}

// stats are the counters of an account since the last report.
type stats struct {
	Listener                            Listener
	Open                                int64
	Connections, Errors, Received, Sent uint64
	LastError                           string
}

func (s *server) report() *report {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := &report{Open: s.open.Load(), Full: s.router.full.Swap(false), Requests: s.router.recorder.take()}
	r.Full = s.budget.Refused() || r.Full
	for l, a := range s.accounts {
		next := stats{Listener: l, Open: a.open.Load(), Connections: a.connections.Swap(0), Errors: a.errors.Swap(0),
			Received: a.volume.Received.Swap(0), Sent: a.volume.Sent.Swap(0)}
		if next.Errors > 0 {
			next.LastError = (*a.lastError.Load()).Error()
		}
		if next != (stats{Listener: l}) {
			r.Stats = append(r.Stats, next)
		}
	}
	return r
}
