package election

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/peers"
	sup "github.com/supnode/supnode/supervisor"
)

// A server behind a firewall can keep or win the leadership, because Raft needs only the connections
// that the leader opens. Leases need connections in the other direction. The leader therefore asks
// the voters to dial it, and transfers its leadership if no majority can (L10).

const (
	// portInterval is the time between two tests of the ports while renewals arrive in time.
	portInterval = 3 * time.Second
	// dialAttempts is how many dials must fail in one test, so that neither a lost packet nor a pause
	// of the dialing process makes a port look closed.
	dialAttempts = 3
)

// MethodDial asks a server to open a TCP connection to another server: DialRequest → DialReply.
const MethodDial = "dial"

// DialRequest names the server to dial.
type DialRequest struct {
	Server sup.NodeName `cbor:"1,keyasint"`
}

// DialReply is the result of a dial.
type DialReply struct {
	Failure string `cbor:"1,keyasint,omitempty"` // empty if the connection was accepted
}

// HandleDial serves MethodDial.
func (m *Manager) HandleDial(ctx context.Context, req DialRequest) (DialReply, error) {
	s := m.peers.Server(req.Server)
	if s.Addr == "" {
		return DialReply{}, fmt.Errorf("it does not know the server %.80q", req.Server)
	}
	return DialReply{Failure: m.dial(ctx, s)}, ctx.Err()
}

// dialTimeout bounds one attempt to connect.
func (m *Manager) dialTimeout() time.Duration {
	return m.replica.Timeout/2 + 2*m.peers.Port.RoundTrip()
}

// dial returns why a server accepts no new connection, or "" if it does.
func (m *Manager) dial(ctx context.Context, s peers.Server) (failure string) {
	for range dialAttempts {
		attempt, cancel := context.WithTimeout(ctx, m.dialTimeout())
		err := m.peers.Port.CheckPort(attempt, s.Addr, s.Name)
		timedOut := attempt.Err() != nil
		cancel()
		switch {
		case err == nil:
			return ""
		case timedOut:
			failure = s.Addr + " does not respond"
		default:
			failure = s.Addr + ": " + peers.Describe(err)
		}
	}
	return failure
}

// askToDial has a voter dial this server. A voter of an earlier release counts as having connected.
func (m *Manager) askToDial(ctx context.Context, voter peers.Server) (reply DialReply, err error) {
	ctx, cancel := context.WithTimeout(ctx, (dialAttempts+1)*m.dialTimeout())
	defer cancel()
	err = m.peers.Port.Call(ctx, voter.Addr, voter.Name, MethodDial, DialRequest{Server: m.peers.Name}, &reply)
	if peers.IsUnsupported(err) {
		return DialReply{}, nil
	}
	return reply, err
}

// portTest is the result of the dials between the leader and one other voter.
type portTest struct {
	voter    sup.NodeName
	answered bool   // a call has reached the voter
	renews   bool   // its lease is renewed in time, so it runs even if no call reaches it
	toLeader string // why the voter's dial failed, or ""
	toVoter  string // why the leader's dial failed, or ""
}

// testPorts dials each of the other voters, and has it dial this server.
func (m *Manager) testPorts(ctx context.Context, lead *Leadership, voters []peers.Server) []portTest {
	tests := make([]portTest, len(voters))
	var dials sync.WaitGroup
	for i, voter := range voters {
		test := &tests[i]
		test.voter = voter.Name
		dials.Go(func() { test.toVoter = m.dial(ctx, voter) })
		dials.Go(func() {
			reply, err := m.askToDial(ctx, voter)
			test.answered, test.toLeader = err == nil, reply.Failure
		})
	}
	dials.Wait()
	for i := range tests {
		tests[i].renews = m.renewsInTime(lead, tests[i].voter)
	}
	return tests
}

// ClosedPort describes a server that is running but accepts no new connections.
type ClosedPort struct {
	Server  sup.NodeName
	From    sup.NodeName // a server that has failed to connect
	Failure string
}

// findClosedPorts interprets the tests of a leader. The leader's own port is closed if a voter has
// failed to connect, and those that have connected are no majority with it. A voter that is down
// cannot connect, but is no evidence either.
func findClosedPorts(leader sup.NodeName, tests []portTest) (closed []ClosedPort) {
	connected := 1
	var evidence *ClosedPort
	for _, test := range tests {
		switch {
		case !test.answered:
		case test.toLeader == "":
			connected++
		default:
			evidence = &ClosedPort{Server: leader, From: test.voter, Failure: test.toLeader}
		}
	}
	leaderClosed := evidence != nil && 2*connected <= 1+len(tests)
	if leaderClosed {
		closed = append(closed, *evidence)
	}
	for _, test := range tests {
		linkIsCut := test.toLeader != "" && !leaderClosed // a relay bridges it, which the voter reports (A8)
		running := test.answered || test.renews
		if running && test.toVoter != "" && !linkIsCut {
			closed = append(closed, ClosedPort{Server: test.voter, From: leader, Failure: test.toVoter})
		}
	}
	return closed
}

func hasServer(ports []ClosedPort, name sup.NodeName) bool {
	return slices.ContainsFunc(ports, func(p ClosedPort) bool { return p.Server == name })
}

// ClosedPorts returns the servers that were closed in the last two tests. It is empty on a follower.
func (m *Manager) ClosedPorts() []ClosedPort {
	if closed := m.closedPorts.Load(); closed != nil {
		return *closed
	}
	return nil
}

// watchPorts tests the ports of the voters until ctx is done, and replaces this leader if its own is
// closed. It waits for a second test only while the leases are safe.
func (m *Manager) watchPorts(ctx context.Context, lead *Leadership) {
	defer m.closedPorts.Store(nil)
	var previous []ClosedPort
	var tested, warned time.Time
	for poll.Next(ctx, m.peers.Stall()/stallSamples) {
		voters, pause := m.OtherVoters(), portInterval
		if m.renewalsAreLate(lead, voters) {
			pause = m.replica.Timeout
		}
		if time.Since(tested) < pause {
			continue
		}
		tested = time.Now()
		closed := findClosedPorts(m.peers.Name, m.testPorts(ctx, lead, voters))
		lasting := slices.DeleteFunc(slices.Clone(closed), func(p ClosedPort) bool { return !hasServer(previous, p.Server) })
		previous = closed
		m.closedPorts.Store(&lasting)

		urgent := hasServer(closed, m.peers.Name) && m.renewalsAreLate(lead, voters)
		if !urgent && !hasServer(lasting, m.peers.Name) {
			continue
		}
		warn := time.Since(warned) > maxIdle
		if warn {
			warned = time.Now()
			m.log.Warn("most servers cannot connect to this leader; transferring leadership. Check its firewall")
		}
		if err := m.handOver(ctx, offer{candidates: voters}); err != nil && warn && m.replica.Leads() {
			m.log.Warn("leadership transfer failed; remaining leader", "error", err)
		}
	}
}

// renewalsAreLate reports whether the voters that this leader has granted a lease in time are no
// majority with it.
func (m *Manager) renewalsAreLate(lead *Leadership, others []peers.Server) bool {
	timely := 1
	for _, voter := range others {
		if m.renewsInTime(lead, voter.Name) {
			timely++
		}
	}
	return 2*timely <= 1+len(others)
}

func (m *Manager) renewsInTime(lead *Leadership, name sup.NodeName) bool {
	left, granted := lead.Driver.LeaseLeft(name)
	return granted && left >= m.peers.Lease().LateBelow()
}
