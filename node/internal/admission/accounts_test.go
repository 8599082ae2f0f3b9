package admission

import (
	"strings"
	"testing"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

func TestNameWithTheUserIDOfAnotherAppIsRefused(t *testing.T) {
	const first, second = "app7764", "app14168" // both have the ID 2052943414
	deploy := func(name sup.Name, args sup.ExecArgs) fsm.Command {
		args.Command = "/bin/true"
		child := sup.ChildSpec{ID: "c", Behavior: sup.ExecBehavior, Args: sup.Args(args)}
		cmd := apply(sup.Spec{Name: name, Children: []sup.ChildSpec{child}}.WithDefaults())
		cmd.Request = &fsm.Request{Key: "key"}
		return cmd
	}
	running := func(name sup.Name) fsm.Command { return apply(deploy(name, sup.ExecArgs{}).ApplyManifest.Spec) }
	actors := apply(sup.Spec{Name: second, Children: []sup.ChildSpec{{ID: "a", Behavior: "actor"}}}.WithDefaults())
	volume := fsm.Command{BindVolume: &fsm.BindVolume{Volume: fsm.Volume{Key: fsm.VolumeKey(first, "data"), Node: "n1", Copy: "copy"}}}
	for name, c := range map[string]struct {
		before  []fsm.Command
		request fsm.Command
		refused bool
	}{
		"a new app":            {[]fsm.Command{running(first)}, deploy(second, sup.ExecArgs{}), true},
		"account_of":           {[]fsm.Command{running(first)}, deploy("job", sup.ExecArgs{AccountOf: second}), true},
		"a first command":      {[]fsm.Command{running(first), actors}, deploy(second, sup.ExecArgs{}), true},
		"beside a volume":      {[]fsm.Command{volume}, deploy(second, sup.ExecArgs{}), true},
		"the volume's own app": {[]fsm.Command{volume}, deploy(first, sup.ExecArgs{}), false},
		"run --from":           {[]fsm.Command{running(first), actors}, deploy("job", sup.ExecArgs{AccountOf: first}), false},
		"an update":            {[]fsm.Command{running(first), running(second)}, deploy(second, sup.ExecArgs{Dir: "/srv"}), false},
	} {
		w := newWorld(t)
		w.do(c.before...)
		for _, mode := range []Mode{Submit, DryRun} {
			p := w.checker().Admit(t.Context(), c.request, mode).Problem
			if c.refused != (p != nil) || c.refused && !strings.Contains(p.Detail, "same user ID") {
				t.Errorf("%s in mode %d: got %v, want a refusal: %t", name, mode, p, c.refused)
			}
		}
	}
}
