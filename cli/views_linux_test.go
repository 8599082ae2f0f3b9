//go:build integration

package cli_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/await"
)

// shows waits until the output of a command has a line that matches pattern.
func (r consoleRig) shows(words, pattern string) {
	r.Helper()
	await.Nil(r.T, words+" shows "+pattern, func() error {
		if out, _ := r.expect(0, nil, words); !regexp.MustCompile("(?m)^" + pattern + "$").MatchString(out) {
			return fmt.Errorf("got\n%s", out)
		}
		return nil
	})
}

func TestViewsOfADeployment(t *testing.T) {
	t.Parallel()
	r := startConsoleRig(t)
	ann, _ := r.withToken("ann")
	bob, _ := r.withToken("bob")
	deploy := func(by consoleRig, status int, script string) (stderr string) {
		_, stderr = by.expect(status, strings.NewReader(fmt.Sprintf(`{"name": "shop", "children": [
			{"id": "web", "command": "/bin/sh", "args": ["-c", %q], "ready": {"command": ["/bin/sh", "-c", "exit %d"], "interval": "100ms"}}]}`, script, status)), "apply --watch 0 -")
		return stderr
	}
	deploy(ann, 0, "exec sleep 1001")
	deploy(bob, 0, "exec sleep 1002")
	ann.expect(0, nil, "rollback shop --watch 0")
	r.shows("history shop", `1 .* ann +create\n2 .* bob +restart web .*\n3 .* ann +restart web .*`)
	r.shows("sup export shop", `.*sleep 1001.*`)

	r.expect(0, nil, "restart shop/web")
	r.shows("ps", `CHILD +STATUS +NODE +PID +UPTIME +RESTARTS +READY +DETAIL\nshop/web +running +n\d +\d+ +\S+ +0 +yes +-`)
	r.expect(0, nil, "children signal shop web KILL")
	r.shows("ps", `shop/web +running +n\d +\d+ +\S+ +1 +yes +last exit: error .*`)
	r.shows("children show shop web -o json", ` *"restart_count": 4,\n *"planned_restarts": 3,`)

	r.contains(deploy(bob, 1, `printf 'Traceback:\n  File "a.py"\nKeyError\n'; exit 1`), "Traceback:\n  File \"a.py\"\nKeyError")
	r.expect(0, nil, "stop shop/web")
	r.shows("ps", `shop/web +stopped +- +- +- +\d +- .*`)

	const host = ` +\d+%/\d+ +\d+%/[\d.]+GiB +\d+%/[\d.]+GiB +-`
	r.shows("nodes list", `NAME .* ADDR +CPU +MEMORY +DISK +TAGS\nn1 .*`+host+`\nn2 .*`+host+`\nn3 .*`+host)
	r.cluster.CutOff("n3")
	r.shows("nodes list", `n2 .*`+host+`\nn3 .*:\d+ +- +- +- +-`)
}
