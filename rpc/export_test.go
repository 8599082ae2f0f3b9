package rpc

import sup "github.com/supnode/supnode/supervisor"

// Rename makes a port claim a name that differs from its certificate's.
func Rename(p *Port, name sup.NodeName) { p.cfg.Node = name }

// LimitFrames lowers MaxFrame for the connections that a port has from now on.
func LimitFrames(p *Port, n int) { p.maxFrame = n }

// LimitStream lowers MaxFrame for what one end of a stream sends and receives.
func LimitStream(s *SyncConn, n int) { s.f.limit = n }

// LimitConnections bounds the connections of a port.
func LimitConnections(p *Port, accepted, greeting int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.maxAccepted, p.maxGreeting = accepted, greeting
}

// ReadCrashReport reads the crash report that a guardian serves on a node's port.
var ReadCrashReport = readCrashReport

// BlockAgentHandshakes stands for a long queue of handshakes with low priority, until resume is called.
func BlockAgentHandshakes(p *Port) (resume func()) {
	p.yielding <- struct{}{}
	return func() { <-p.yielding }
}

// RaftLayer is ServeRaft for servers identified by name alone. Only nodes for which addrOf returns
// an address may connect.
func RaftLayer[A ~string](p *Port, addrOf func(sup.NodeName) (addr string, ok bool)) (*Layer[A], error) {
	return ServeRaft(p, Peers[A]{
		Own: A(p.cfg.Node),
		Where: func(server A) []string {
			if addr, ok := addrOf(NodeOf(server)); ok {
				return []string{addr}
			}
			return nil
		},
		Known: func(server A) bool {
			_, ok := addrOf(NodeOf(server))
			return ok
		},
	})
}
