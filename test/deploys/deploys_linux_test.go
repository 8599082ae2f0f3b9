//go:build integration

package deploys

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/machine"
)

var (
	release = flag.String("release", current, "test the release with this commit")
	binary  = flag.String("binary", "", "use this supnode instead of building it")
	only    = flag.String("rows", "", "run the rows that match this regular expression, in any tier")
	django  = flag.Duration("django", 2*time.Second, "length of the migration in TestGuideMigratesDjango")
	program = flag.String("app", "", "use this build of ./app")
)

// envFlags passes the flags into the sandbox, one per line.
const envFlags = "SUPNODE_TEST_DEPLOY_FLAGS"

const (
	routeAddr = "127.0.0.1:8080"
	// stagger spreads the rows, so that Podman does not start all their containers at once.
	stagger = 3 * time.Second
	// applyTimeout is how long the user waits for an apply after the app's last start. It exceeds the two
	// minutes for a port.
	applyTimeout = 160 * time.Second
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

// A row is one app, which goes through all steps.
type row struct {
	kind
	hosts *harness.Hosts
	form  string // manifest or compose
	app   string // the name of its supervisor, its directories and its moving tag

	deployed bool // its first deploy has worked
	stuck    bool // the previous step has not ended in a working app

	mu  sync.Mutex
	log strings.Builder // of the current step; the logs of all rows would bury a cell that differs
}

func (r *row) logf(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fmt.Fprintln(&r.log, time.Now().Format(time.TimeOnly), fmt.Sprintf(format, args...))
}

// Each step acts, and returns what the user's command did.
var steps = []struct {
	name string
	act  func(*row) string
}{
	{"first", (*row).deployFirst},
	{"update", func(r *row) string { return r.deployAsTag("v2") }},
	{"moved-tag", func(r *row) string { return r.deployAsTag("v3") }},
	{"bad-update", func(r *row) string { return r.apply(repository+":bad", repository+":"+r.app) }},
	{"correction", (*row).correct},
	{"crash", (*row).crash},
}

// quickRows run for every change. They cover both forms, replicas, volumes, workers, calls between children and
// WebSockets. The other kinds wait for long starts or for timeouts.
var quickRows = []string{"overloaded/compose", "shared-volume/manifest", "optional-cache/compose", "websockets/manifest"}

// selectedRows returns the pattern of the rows to run.
func selectedRows() *regexp.Regexp {
	if *only != "" || machine.Release || expect.Updating() {
		return regexp.MustCompile(*only) // the empty pattern matches every row
	}
	return regexp.MustCompile("^(" + strings.Join(quickRows, "|") + ")$")
}

func TestOrdinaryApps(t *testing.T) {
	s := enterSandbox(t)
	if s == nil {
		return
	}
	pushVersions(s)
	hosts, want := startHost(s), table{}
	if _, err := os.Stat(tablePath(*release)); err == nil {
		want = readTable(t, tablePath(*release))
	}
	selected, started := selectedRows(), 0
	var cells []string
	var got sync.Map
	var rows sync.WaitGroup // parallel subtests would be limited to the number of CPUs
	for _, k := range kinds {
		for _, form := range []string{"manifest", "compose"} {
			name := k.name + "/" + form
			for _, step := range steps {
				cells = append(cells, name+"/"+step.name)
			}
			if !selected.MatchString(name) {
				continue
			}
			started++
			r := &row{kind: k, hosts: hosts, form: form, app: k.name + "-" + form}
			s.Write("state/"+r.app+"/.keep", "")
			rows.Go(func() {
				for _, step := range steps {
					cell := name + "/" + step.name
					r.logf("%s begins", cell)
					seen := r.observe(step.act)
					r.logf("%s has ended", cell)
					got.Store(cell, seen)
					if seen != want[cell] && !expect.Updating() {
						t.Errorf("%s\ngot:  %s\nwant: %s\n%s", cell, seen, want[cell], &r.log)
					} else if *only != "" {
						t.Logf("%s: %s\n%s", cell, seen, &r.log)
					}
					r.log.Reset()
				}
				_, _ = hosts.TryCLI("sup", "stop", r.app) // it may never have started
			})
			time.Sleep(stagger)
		}
	}
	rows.Wait()
	for _, name := range quickRows {
		if !slices.Contains(cells, name+"/"+steps[0].name) {
			t.Errorf("there is no row %s; correct quickRows", name)
		}
	}
	if started == 0 {
		t.Fatalf("no row matches %s", selected)
	}
	if expect.Updating() {
		for cell, seen := range got.Range {
			want[cell.(string)] = seen.(string)
		}
		s.Must(want.write(tablePath(*release), cells))
	}
}

// enterSandbox is like harness.EnterSandbox. It builds the programs outside the sandbox, which has no
// network, and sets the flags inside it.
func enterSandbox(t *testing.T) *harness.Sandbox {
	if flags := os.Getenv(envFlags); flags != "" {
		expect.NoError(t, flag.CommandLine.Parse(strings.Split(flags, "\n")))
		return harness.EnterSandbox(t)
	}
	supnode, app := *binary, *program
	if supnode == "" && *release != current {
		var err error
		supnode, err = cluster.Release{Commit: *release}.Build(t.TempDir())
		expect.NoError(t, err)
	}
	if app == "" {
		app = machine.Program(t, "test/deploys/app")
	}
	flags := fmt.Sprintf("-release=%s\n-rows=%s\n-update=%t\n-app=%s\n-django=%s", *release, *only, expect.Updating(), app, *django)
	return harness.EnterSandboxWith(t, supnode, envFlags+"="+flags)
}

func pushVersions(s *harness.Sandbox) {
	s.Run(fmt.Sprintf(`cp %q root/app; ldd root/app | grep -o '/[^ ]*' | xargs -r cp --parents -t root`, *program))
	for _, version := range []string{"v1", "v2", "v3", "bad", "v4"} {
		s.Push(version, "shop/app:"+version, "")
	}
	s.Run("podman push -q v1 " + formerImage)
}

// startHost starts a node whose containers all have the directory /state, and the given mounts.
func startHost(s *harness.Sandbox, mounts ...string) *harness.Hosts {
	h := s.NewHosts(harness.Config{Nodes: 1, Timing: harness.Lease(2*time.Second, time.Minute),
		Settings: fmt.Sprintf("routes: {http: %q, https: '127.0.0.1:8443', acme: {directory: self-signed}}", routeAddr)})
	// Podman adds the mounts by itself, because one in the app's file could change its defaults.
	s.Write("state/.keep", "")
	list := strings.Join(append(mounts, s.Path("state")+":/state"), "', '")
	s.Write("n1.containers.conf", "containers.volumes = ['"+list+"']\n"+s.Read("n1.containers.conf"))
	h.StartNodes("n1")
	return h
}

func (r *row) deployFirst() string {
	image := cmp.Or(when(r.shared, formerImage), repository+":v1")
	return r.apply(image, image)
}

// deployAsTag points the row's tag at a version, and applies a file with that tag.
func (r *row) deployAsTag(version string) string {
	const manifests, mediaType = "http://" + harness.Registry + "/v2/shop/app/manifests/", "application/vnd.oci.image.manifest.v1+json"
	get, _ := http.NewRequest(http.MethodGet, manifests+version, nil)
	get.Header.Set("Accept", mediaType)
	image, err := client.Do(get)
	if err != nil {
		return err.Error()
	}
	put, _ := http.NewRequest(http.MethodPut, manifests+r.app, image.Body)
	put.Header.Set("Content-Type", mediaType)
	res, err := client.Do(put)
	if err != nil {
		return err.Error()
	}
	res.Body.Close()
	if res.StatusCode != http.StatusCreated {
		return "the registry answers " + res.Status
	}
	return r.apply(repository+":"+r.app, repository+":"+r.app)
}

// correct deploys a version that works, unless the app has recovered from the bad one by itself.
func (r *row) correct() string {
	if !r.stuck {
		return "not needed"
	}
	return r.apply(repository+":v4", repository+":"+r.app)
}

func (r *row) crash() string {
	switch before := r.processes(); {
	case r.stuck:
		return "not possible"
	case r.cache:
		_, err := r.hosts.TryCLI("children", "stop", r.app, "cache")
		return cmp.Or(when(err != nil, fmt.Sprint(err)), "the cache ends")
	case r.hangs:
		_, _ = r.request(r.hosts.Context(), http.MethodPost, "/hang")
		return "a replica hangs"
	default:
		_, _ = r.request(r.hosts.Context(), http.MethodPost, "/crash") // it gets no answer
		for end := time.Now().Add(await.Timeout); time.Now().Before(end); time.Sleep(pollInterval) {
			if lastStart(r.processes()).After(lastStart(before)) {
				return "restarted"
			}
		}
		return "not restarted"
	}
}

// cancelAdvice is what an apply says while it waits for a protected start.
const cancelAdvice = "to interrupt it and go ahead, run `supnode sup cancel"

// apply deploys the app. Like a user, it adds the flag that a refusal asks for, and cancels a rollout that is stuck.
func (r *row) apply(webImage, workerImage string) string {
	render := r.manifest
	if r.form == "compose" {
		render = r.composeFile
	}
	file := r.hosts.Write(r.app+"/"+r.form+".yaml", render(r.services(webImage, workerImage)))
	status, out := r.runApply(file)
	if strings.Contains(out, cancelAdvice) {
		status += " after sup cancel"
	}
	if strings.Contains(out, "pass --allow-data-loss") {
		status, out = r.runApply("--allow-data-loss", file)
		status += " only with --allow-data-loss"
	}
	return status + when(strings.Contains(out, "two versions"), " with a warning")
}

func (r *row) runApply(args ...string) (status, out string) {
	ctx, giveUp := context.WithTimeout(r.hosts.Context(), 2*applyTimeout)
	var user sync.WaitGroup
	defer user.Wait()
	defer giveUp()
	var printed output
	user.Go(func() {
		cancelRollout := sync.OnceFunc(func() { _, _ = r.hosts.TryCLI("sup", "cancel", r.app) }) // the cell shows a failure
		for began := time.Now(); poll.Sleep(ctx, pollInterval); {
			if strings.Contains(printed.String(), cancelAdvice) {
				cancelRollout()
			}
			if min(time.Since(began), time.Since(lastStart(r.processes()))) > applyTimeout {
				giveUp()
			}
		}
	})
	cmd := exec.CommandContext(ctx, r.hosts.Binary, append([]string{"apply"}, args...)...)
	cmd.Env = append(os.Environ(), "SUPNODE_ADDR=http://"+r.hosts.Node("n1").Admin, "SUPNODE_CONFIG_DIR="+r.hosts.Path(r.app))
	cmd.Stdout, cmd.Stderr = &printed, &printed
	err := cmd.Run()
	r.logf("apply %s: %v\n%s", args, err, &printed)
	if ctx.Err() != nil {
		return "keeps waiting", printed.String()
	}
	return fmt.Sprint("exit ", cmd.ProcessState.ExitCode()), printed.String()
}

// output collects what a command prints, and can be read meanwhile.
type output struct {
	mu   sync.Mutex
	text strings.Builder
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(p)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}
