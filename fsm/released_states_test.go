package fsm

import (
	"bytes"
	"os"
	"testing"

	"github.com/supnode/supnode/internal/format"
)

// unloadableStates are scripts after which release bfb5032 could not load its own snapshot.
// testdata/unloadable.NAME.v2 is the snapshot that its code wrote.
var unloadableStates = map[string]string{
	"C1": `nodes n1 n2 | start app a@n1 b@n2 strategy=rest_for_one | finish | keep app/a saved | down n2 | finish |
		apply app a@n1 b@n2 c strategy=rest_for_one | finish | apply app a@n1#2 b@n2 c strategy=rest_for_one |
		bump | halt app/c`,
	"C7": `nodes n1 | start app a strategy=one_for_all max=1/20s exceeded=wait | finish | keep app/a saved |
		ended app/a error | finish | ended app/a error | restart app/a | finish |
		apply app a strategy=one_for_all max=5/20s exceeded=wait | finish | ended app/a error`,
	"C15": `nodes n1 | start app a db{;job:temporary&job,server} | finish | keep app/a saved | restart app/db |
		ended app/db/server shutdown | ended app/db/job shutdown | leader | ended app/db/job normal |
		apply app a db{;job:temporary&job,server} max=4/5s | finish`,
	"C15-reused-id": `nodes n1 | start app a sub{;x{;w}} | finish | keep app/a saved | terminate app/sub/x | finish |
		add app/sub x&name | finish | restart app/sub | finish`,
}

func TestStatesThatTheLastReleaseCouldNotLoad(t *testing.T) {
	for name, script := range unloadableStates {
		t.Run(name, func(t *testing.T) {
			newPlayer(t, format.Version).run(script + " | reboot")

			written, err := os.ReadFile("testdata/unloadable." + name + ".v2")
			if err != nil {
				t.Fatal(err)
			}
			p := newPlayer(t, 2)
			if p.s, err = serverOptions.Restore(bytes.NewReader(written)); err != nil {
				t.Fatal(err)
			}
			if !bytes.Equal(written, snapshot(t, p.s)) {
				t.Error("loading changed the state, so replicas of the two releases would diverge")
			}
			p.keys = 1000
			p.run("nodes n1 n2 | upgrade 3 | reboot | released | advance 1m | finish")
			p.wantCheckpoints("app/a=saved")
			if c := p.s.Child(key("app", "a")); p.s.version != 3 || c.Phase != Running {
				t.Errorf("at version %d, app/a is %s", p.s.version, c.Phase)
			}
		})
	}
}
