package leader

import (
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/lease"
	sup "github.com/supnode/supnode/supervisor"
)

// A node's report about another node's child is ignored.
func TestNodeReportsOnlyItsOwnChildren(t *testing.T) {
	w := three(t)
	w.ready("n1", "n2", "n3")
	w.ask(start("a", nil, "x", "y"))
	w.settle()
	w.running()
	k := key("a", "x")
	holder, other := w.node(k), sup.NodeName("n2")
	if holder == other {
		other = "n1"
	}
	w.from(other, lease.FromAgent{Reports: []fsm.Report{{Key: k, Inc: w.st.Child(k).Inc, Kind: fsm.ReportEnded, Reason: sup.ExitError}}})
	w.settle()
	w.want(w.st.Child(k).Phase == fsm.Running, "a report from %s stopped a child on %s", other, holder)
}
