package volumes

import (
	"os"
	"testing"

	"github.com/supnode/supnode/fsm"
)

func TestUseThatCannotBeWrittenIsAFailure(t *testing.T) {
	s := newStore(t.TempDir(), "n1")
	v := fsm.Volume{Key: data, Node: "n1", Copy: stageAt(t, s, 0), Version: 1}
	record := func() error {
		q := surveyRequest{Volumes: []fsm.Volume{v}, Use: true}
		r := newUseReport(q.Volumes, s.survey(q))
		v.Used = r.used[0].Used
		return r.failure
	}
	must(t, os.Mkdir(s.usePath(data, v.Copy), 0o700))
	if record() == nil {
		t.Error("the failed write is not reported")
	}
	must(t, os.Remove(s.usePath(data, v.Copy)))
	must(t, record())
	must(t, record())
	must(t, newUseReport([]fsm.Volume{v}, surveyReply{}).failure) // the node is silent
}
