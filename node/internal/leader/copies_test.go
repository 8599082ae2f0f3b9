package leader

import (
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/lease"
	sup "github.com/supnode/supnode/supervisor"
)

// connect opens a stream for an instance of n2 and returns its number.
func (w *world) connect(instance uint64, session sup.Session) uint64 {
	w.serial++
	hello := &lease.Hello{Node: "n2", ID: "id-n2", Instance: instance, Session: session, Settings: settings}
	w.step(StreamUp{Stream: w.serial}, Received{Stream: w.serial, Frame: lease.FromAgent{Hello: hello}})
	return w.serial
}

// registerInstance returns the answer to a Register of n2.
func (w *world) registerInstance(stream, instance uint64) *lease.Registered {
	w.t.Helper()
	r := w.registration("n2")
	r.Instance = instance
	w.seen()
	w.step(Received{Stream: stream, Frame: lease.FromAgent{Register: r}})
	w.settle()
	for _, s := range of[Send](w.seen()) {
		if s.Stream == stream && s.Frame.Registered != nil {
			return s.Frame.Registered
		}
	}
	w.t.Fatal("the Register was not answered")
	return nil
}

// withInstance returns a leader to which instance 1 of n2 is connected. The state has the instance
// recorded, or 0 as after an upgrade.
func withInstance(t *testing.T, recorded uint64) *world {
	w := newWorld(t)
	r := w.registration("n2")
	r.Instance = recorded
	w.session["n2"] = w.apply(fsm.Entry{Commands: []fsm.Command{{Register: r}}}).Results[0].Session
	w.lead()
	w.stream["n2"] = w.connect(1, w.session["n2"])
	return w
}

func TestP5RestartOfOneInstanceRegistersAtOnce(t *testing.T) {
	w := withInstance(t, 1)
	a := w.registerInstance(w.connect(1, sup.Session{}), 1)
	w.want(w.session["n2"].Less(a.Session), "the restarted process got %+v", a)
}

func TestP5RebootedNodeWaitsOutItsLease(t *testing.T) {
	w := withInstance(t, 1)
	stream := w.connect(2, sup.Session{})
	w.run(w.st.Lease().Wait())
	a := w.registerInstance(stream, 2)
	w.want(a.InUse && a.Refused == "", "at the end of the previous lease, the answer is %+v", a)
	w.run(ms)
	a = w.registerInstance(stream, 2)
	w.want(w.session["n2"].Less(a.Session), "after the previous lease, the answer is %+v", a)
	w.want(w.m.members["n2"].connected(), "the new session has no stream for orders")
}

func TestP5CopyIsRefusedWhileOriginalRenews(t *testing.T) {
	for _, recorded := range []uint64{1, 0} {
		w := withInstance(t, recorded)
		stream := w.connect(2, sup.Session{})
		for _, refused := range []bool{false, true} {
			w.run(2 * second)
			w.renew("n2", second)
			w.settle()
			w.want(len(w.grants(w.seen(), "n2")) == 1, "the original got no grant")
			a := w.registerInstance(stream, 2)
			w.want(a.InUse && refused == (a.Refused != ""), "the copy got %+v; want refused = %t", a, refused)
		}
	}
}

func TestP5HolderIsNotACopyOfItself(t *testing.T) {
	w := withInstance(t, 1)
	w.stream["n2"] = w.connect(2, w.session["n2"]) // it restarted in place without a boot ID
	for range 2 {
		w.run(2 * second)
		w.renew("n2", second)
		w.settle()
	}
	a := w.registerInstance(w.stream["n2"], 2)
	w.want(a.InUse && a.Refused == "", "the holder of the session got %+v", a)
}
