//go:build integration

package promises

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/supnode/supnode/internal/poll"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/machine"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

// readmeApp turns the app with which stories begin into that of the README.
var readmeApp = []edit{
	{role: "db", what: "add"}, {role: "web", what: "count", n: 3}, {role: "web", what: "after"}, {role: "web", what: "probe"},
}

// keepsSiteUp reports whether the first promise holds throughout a story, and whether it can share a cluster.
func keepsSiteUp(s story) bool {
	isCovered := func(f file) bool {
		web := f.parts["web"]
		return web.route && !web.port && (web.perNode || web.count > max(web.parallel, 1))
	}
	f := s.firstFile()
	for _, st := range s.steps {
		f = f.with(st.edits, 0)
		if !isCovered(f) || st.verb == "lose" || st.verb == "stop" || st.verb == "scale" && st.n == 1 {
			return false
		}
	}
	return slices.ContainsFunc(s.steps, func(st step) bool { return st.verb == "apply" })
}

func TestSiteAnswersWithRealProcesses(t *testing.T) {
	machine.SkipUnlessRelease(t)
	machine.NeedPrograms(t, "python3")
	c, base := harness.New(t, harness.Config{Nodes: 3}), machine.Base(6)
	for i, name := range c.Names() {
		c.Must(c.Node(name).Configure(fmt.Sprintf("{exec: {volumes: %q}, routes: {http: '127.0.0.1:%d', https: '127.0.0.1:%d'}}",
			t.TempDir(), base+1+2*i, base+2+2*i)))
	}
	c.StartNodes(c.Names()...)
	var stories sync.WaitGroup
	for seed, n := *from, 0; n < 20; seed++ {
		if s := (story{readmeApp, drawStory(seed).steps}); keepsSiteUp(s) {
			n++
			site := &realSite{t: t, c: c, name: fmt.Sprint("shop", seed), addr: fmt.Sprint("127.0.0.1:", base+1)}
			site.start(s.firstFile())
			stories.Go(func() { site.play(s) })
		}
	}
	stories.Wait()
}

// A realSite is the app of one story in a cluster of real nodes.
type realSite struct {
	t          *testing.T
	c          *harness.Cluster
	name, addr string
}

// save writes a file of the story for testdata/app.py, and returns its path.
func (s *realSite) save(f file, release int) string {
	python, _ := exec.LookPath("python3") // NeedPrograms has found it
	program, err := filepath.Abs("testdata/app.py")
	s.c.Must(err)
	manifest := f.written()
	manifest.Name = sup.Name(s.name)
	for _, c := range manifest.Workers(manifest.Name, sup.DeclaredWorkers) {
		command, _ := sup.ParseExecArgs(c.Args) // childSpec has encoded it
		command.Command, command.Args = python, append([]string{program}, command.Args...)
		if c.Args = sup.Args(command); c.Route != nil {
			c.Route.Hosts, c.Route.TLS = []string{s.name + ".test"}, sup.TLSOff
			c.OnDisconnect, c.ReplaceAfter = sup.DisconnectKeep, new(sup.Of(10*time.Second))
		}
	}
	text, err := json.Marshal(manifest)
	s.c.Must(err)
	return s.c.Write(fmt.Sprintf("%s-%d.json", s.name, release), string(text))
}

func (s *realSite) start(f file) {
	s.c.CLI("apply", "--watch", "0", s.save(f, 1))
	await.Nil(s.t, s.name+" answers", func() error { return s.visit() })
}

// visit asks for the site's page. It tries again at once, because a request may meet a release as it crashes.
func (s *realSite) visit() (err error) {
	for range 3 {
		q, _ := http.NewRequestWithContext(s.c.Ctx, http.MethodGet, "http://"+s.addr, nil)
		q.Host, q.Close = s.name+".test", true
		var page *http.Response
		if page, err = http.DefaultTransport.RoundTrip(q); err == nil {
			if page.Body.Close(); page.StatusCode == http.StatusOK {
				return nil
			}
			err = fmt.Errorf("status %s", page.Status)
		}
	}
	return err
}

// play runs the commands of a story, whatever their results, while a visitor keeps asking for the page.
func (s *realSite) play(st story) {
	ctx, leave := context.WithCancel(s.c.Ctx)
	var visitor, commands sync.WaitGroup
	visitor.Go(func() {
		for range poll.Every(ctx, 200*time.Millisecond) {
			if err := s.visit(); err != nil {
				events, _ := s.c.TryCLI("events", s.name)
				s.t.Errorf("%s is down: %v\n%s\n%s", s.name, err, st, events)
				return
			}
		}
	})
	run := func(args ...string) {
		commands.Go(func() {
			_, err := s.c.TryCLI(args...)
			s.t.Logf("supnode %s: %v", strings.Join(args, " "), err == nil)
		})
	}
	f := st.firstFile()
	for i, step := range st.steps {
		if step.delay == 0 {
			commands.Wait()
		}
		poll.Sleep(ctx, min(step.delay, 30*time.Second))
		switch step.verb {
		case "apply":
			f = f.with(step.edits, i+2)
			run("apply", s.save(f, i+2))
		case "scale":
			run("scale", s.name+strings.TrimPrefix(f.key("web").String(), string(app)), fmt.Sprint(step.n))
		case "cancel":
			run("sup", "cancel", s.name)
		case "drain":
			run("nodes", "drain", "n3")
		default:
			run(step.verb, s.name)
		}
	}
	commands.Wait()
	poll.Sleep(ctx, 5*time.Second) // a crashing release shows after four
	leave()
	visitor.Wait()
}
