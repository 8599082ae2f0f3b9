package agent

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	sup "github.com/supnode/supnode/supervisor"
)

func TestLeaveWarnsAboutPerNodeChildrenOnlyAfterAKill(t *testing.T) {
	member, plain := sup.Key{Supervisor: "app", Child: "logs@n1"}, sup.Key{Supervisor: "app", Child: "db"}
	for name, c := range map[string]struct {
		leave *leave
		want  []sup.Key
	}{
		"all stopped in time": {&leave{}, []sup.Key{plain}},
		"one was killed":      {&leave{killSent: true}, []sup.Key{member, plain}},
	} {
		if diff := cmp.Diff(c.want, c.leave.unexpected([]sup.Key{member, plain})); diff != "" {
			t.Errorf("%s: the children in the warning (-want +got):\n%s", name, diff)
		}
	}
}
