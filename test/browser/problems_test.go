//go:build integration

package browser

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/supnode/supnode/test/await"
)

// webhook makes the cluster post to a server. The result returns the lines of the problems that it was told.
func (c *testCluster) webhook() func() []string {
	var mu sync.Mutex
	var lines []string
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var message struct{ Content string }
		if err := json.NewDecoder(r.Body).Decode(&message); err != nil {
			c.Error(err)
		}
		mu.Lock()
		defer mu.Unlock()
		lines = append(lines, problemLine.FindAllString(message.Content, -1)...)
	}))
	c.Cleanup(server.Close)
	c.CLI("notify", "set", server.URL)
	return func() []string {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(lines)
	}
}

var problemLine = regexp.MustCompile(`(critical|warning): .*`)

var asShown = strings.NewReplacer("`", "", "no_available_node", "no node can run it")

// isShownAs reports whether the dashboard's line has the severity of a line of status, and the same text after the
// part that its title replaces.
func isShownAs(shown, status string) bool {
	severity, detail, _ := strings.Cut(shown, ": ")
	return detail != "" && strings.HasPrefix(status, severity) && strings.HasSuffix(asShown.Replace(status), detail)
}

// The test takes the minute after which a problem is posted.
func TestLostDatabaseHostLooksTheSameEverywhere(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.ask("POST", "/v1/supervisors", `{"name": "shop", "backups": {"data": "off"}, "children": [`+command("web", works)+`,
		{"id": "db", "selector": {"node": "n3"}, "command": "/bin/sleep", "args": ["1000"], "volumes": ["data"]}]}`)
	posted := c.webhook()
	b := open(t, c.page("n1"))
	b.sees("h1", "Cluster is healthy")
	c.Kill("n3")
	b.sees(".summary.error", "shop")
	b.sees("[aria-label=Apps] .state.error", "1/2 ready")

	want := []string{"warning: n3: it is down", "critical: volume shop/data", "critical: shop/db is down"}
	await.True(t, "the webhook is told", func() bool { return len(posted()) >= len(want) })
	var status []string
	await.Nil(t, "the lists agree", func() error {
		status = problemLine.FindAllString(c.CLI("status"), -1)
		shown := eval[[]string](b, `[...document.querySelectorAll(".problem, .effect")]
			.map((p) => (p.matches(".error:not(:has(.effect))") ? "critical: " : "warning: ") + p.querySelector(".why").innerText)`)
		unposted := slices.ContainsFunc(status, func(line string) bool { return !slices.Contains(posted(), line) })
		if !slices.EqualFunc(status, want, strings.HasPrefix) || !slices.EqualFunc(shown, status, isShownAs) || unposted {
			return fmt.Errorf("status: %q\ndashboard: %q\nwebhook: %q", status, shown, posted())
		}
		return nil
	})

	preparation, _, replaces := strings.Cut(status[0], "`supnode init --ssh n3=ADDR`")
	if !replaces {
		t.Fatalf("the advice does not replace the server: %s", status[0])
	}
	for _, advice := range regexp.MustCompile("`(.*?)`").FindAllStringSubmatch(preparation, -1) {
		c.Run(advice[1])
	}
	// There is no other host here. TestInitChangesMembers replaces a server.
	c.Run("supnode servers rm n3")
	c.Run("supnode nodes rm n3 --yes")
	b.sees(".summary", "2/2 nodes up")
}

func TestLostHostMakesOneCard(t *testing.T) {
	t.Parallel()
	c := start(t)
	const onLostHost = `"selector": {"node": "n3"}, "command": "/bin/sleep", "args": ["1000"]`
	broken := c.Write("broken", "")
	probed := `"selector": {"node": "n1"}, "command": "/bin/sleep", "args": ["1000"],
		"ready": {"command": ["/bin/sh", "-c", "test ! -s $0", ` + quote(broken) + `], "recheck": "500ms", "failures": 1}`
	c.ask("POST", "/v1/supervisors", `{"name": "shop", "backups": {"data": "off", "queue": "off"}, "children": [
		{"id": "db", "volumes": ["data"], `+onLostHost+`}, {"id": "queue", "volumes": ["queue"], `+onLostHost+`},
		{"id": "worker", "count": 2, `+onLostHost+`}, {"id": "web", "after": ["db"], `+probed+`}, {"id": "unrelated", `+probed+`}]}`)
	b := open(t, c.page("n1"))
	b.sees("h1", "Cluster is healthy")
	c.Kill("n3")
	c.Write("broken", "yes")
	b.sees(".problem.error .causes", "6 problems")
	for _, subject := range []string{"Volume shop/data", "Volume shop/queue", "shop/db is", "shop/queue is", "shop/worker is", "shop/web is"} {
		b.sees(".effects", subject)
	}
	b.until("only the unrelated problem has its own card",
		`[...document.querySelectorAll(".problem > div > .what")].map((a) => a.innerText).join() === "Node n3 is down,shop/unrelated is down"`)
}

func TestReplicasOnOneNodeAreAdviceAndNoProblem(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.Run("supnode nodes drain n2 --wait && supnode nodes drain n3 --wait")
	c.ask("POST", "/v1/supervisors", `{"name": "shop", "selector": "spread", "children": [
		{"id": "web", "count": 3, "command": "/bin/sh", "args": ["-c", "exec sleep 1000"]}]}`)
	c.Run("supnode nodes undrain n2 && supnode nodes undrain n3")
	const advice = "3 replicas of shop/web run on n1"
	c.Run("supnode status", "advice: all "+advice, "supnode nodes rebalance")
	c.Run("supnode status shop", "healthy", "advice: all "+advice)
	b := open(t, c.page("n1"))
	b.sees(".advice", advice)
	b.sees("h1", "Cluster is healthy")

	c.Run("supnode nodes rebalance")
	b.until("the advice is gone", `!document.querySelector(".advice")`)
}

func TestFailedStartShowsItsErrorLine(t *testing.T) {
	t.Parallel()
	c := startNodes(t, 1)
	script := c.Write("app.sh", "exec sleep 1000")
	c.ask("POST", "/v1/supervisors", `{"name": "shop", "restart_intensity": {"exceeded": "wait"}, "children": [
		{"id": "web", "command": "/bin/sh", "args": [`+quote(script)+`], "ready": {"after": "2s"}}]}`)
	c.Write("app.sh", `printf '    ^^^^^^\nKeyError: DATABASE_URL\n'; yes '    at main' | head -n 30; exit 1`)
	c.Refuses("supnode restart shop/web", "KeyError")
	open(t, c.page("n1")).sees(".problem .why", "exit status 1: KeyError: DATABASE_URL")
	c.Await("supnode ps", "exit status 1: KeyError: DATABASE_URL")
}

func TestManyAppsAreNotDownloadedAgain(t *testing.T) {
	t.Parallel()
	c := startNodes(t, 1)
	for i := range 300 {
		c.ask("POST", "/v1/supervisors", fmt.Sprintf(`{"name": "app%d", "children": [{"id": "w", "behavior": "idle"}]}`, i))
	}
	b := open(t, c.page("n1"))
	b.sees(".summary", "300/300 children ready")
	eval[int](b, `performance.clearResourceTimings(), performance.setResourceTimingBufferSize(1e5), 0`)
	c.CLI("stop", "app7/w")
	b.sees(".summary", "299/299 children ready, 1 stopped")
	const requests = `performance.getEntriesByType("resource")`
	const polls = requests + `.filter((r) => r.name.includes("v1/status")).length`
	b.until("ten polls", polls+` >= 10`)
	perPoll := eval[float64](b, requests+`.reduce((sum, r) => sum + r.decodedBodySize, 0) / `+polls)
	t.Logf("a poll downloads %.0f bytes", perPoll)
	if perPoll == 0 || perPoll > 60e3 { // on a slow machine, the polls may include the listing of each minute
		t.Error("want less than a fifth of a listing")
	}
}
