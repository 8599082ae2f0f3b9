//go:build integration

package deploys

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/harness"
)

const (
	pollInterval = time.Second
	// visitorTimeout exceeds the queue of the overloaded app twice, as a request may be repeated.
	visitorTimeout = 20 * time.Second
	// recoveryTime is how long after its last start an app counts as stuck. The longest migration and the watch for
	// crashes that follows it take 65 s.
	recoveryTime = 100 * time.Second
	// maxKills ends the wait for an app that is killed in every start.
	maxKills = 3
)

var client = http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

// An observation is what the visitors of an app see during one step.
type observation struct {
	*row
	began  time.Time
	online bool // the app worked before the step
	failed atomic.Bool
}

// observe runs a step and returns its cell. Cells have no counts or times, which depend on the machine.
func (r *row) observe(act func(*row) string) string {
	if r.stuck && !r.deployed {
		return "never deployed"
	}
	o := &observation{row: r, began: time.Now(), online: !r.stuck && len(r.processes()) > 0}
	ctx, cancel := context.WithCancel(r.hosts.Context())
	var visitors sync.WaitGroup
	visitors.Go(func() {
		for ; o.online && ctx.Err() == nil; time.Sleep(pollInterval) {
			visitors.Go(func() { o.visit(ctx) })
		}
	})
	var closed string
	if r.sockets && o.online {
		wait := r.openSocket(ctx)
		visitors.Go(func() { closed = wait() })
	}
	result := act(r)
	served := o.awaitRecovery(ctx)
	r.deployed = r.deployed || !r.stuck
	cancel()
	visitors.Wait()

	var workers []string
	killed := false
	for _, p := range r.processes() {
		if !p.alive {
			killed = true
			os.Remove(p.file)
		} else if p.role == "worker" {
			workers = append(workers, p.version)
		}
	}
	return joinPresent(", ", result, "serves "+cmp.Or(distinct(served), "nothing"), when(workers != nil, "workers run "+distinct(workers)),
		when(o.failed.Load(), "failed requests"), when(killed, "killed"), closed, when(r.stuck, "stuck"))
}

func joinPresent(separator string, parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), separator)
}

func distinct(versions []string) string {
	return joinPresent(" and ", slices.Compact(slices.Sorted(slices.Values(versions)))...)
}

// awaitRecovery waits until the app works or is stuck, and returns the versions of some pages.
func (o *observation) awaitRecovery(ctx context.Context) []string {
	for end := time.Now().Add(await.Timeout); ; time.Sleep(pollInterval) {
		processes := o.processes()
		waited := min(time.Since(o.began), time.Since(lastStart(processes)))
		settled, exists := o.isSettled()
		settled = settled && len(living(processes, "worker")) >= o.workers // they count as ready before they run
		idle := waited > recoveryTime && len(living(processes, "web")) >= max(o.replicas, 1)
		kills := len(slices.DeleteFunc(processes, func(p process) bool { return p.alive }))
		giveUp := !exists || idle || kills > maxKills || time.Now().After(end)
		if !settled && !giveUp {
			continue
		}
		served := make([]string, 6)
		var pages sync.WaitGroup
		for i := range served {
			pages.Go(func() { served[i] = o.visit(ctx) })
		}
		pages.Wait()
		o.stuck = !settled || slices.Contains(served, "")
		if !o.stuck || giveUp {
			return served
		}
	}
}

// isSettled reports whether the app has no rollout, and all its children have started.
func (r *row) isSettled() (settled, exists bool) {
	var info sup.Info
	body, err := harness.Get(r.hosts.Node("n1").Admin + "/v1/supervisors/" + r.app)
	if err != nil || json.Unmarshal([]byte(body), &info) != nil {
		return false, !strings.Contains(body, string(sup.CodeSupervisorNotFound))
	}
	rolling := info.Rollout != nil && info.Rollout.Status == sup.RolloutRunning
	return !rolling && info.Health.Ready+info.Health.Unready == info.Health.Desired, true
}

// visit returns the version of the front page, or "". A failure counts only if one web server ran all the
// while, because the time that Podman needs to replace a single copy depends on the machine.
func (o *observation) visit(ctx context.Context) string {
	before := living(o.processes(), "web")
	version, err := o.request(ctx, http.MethodGet, "/")
	if err == nil {
		return version
	}
	ranThroughout := slices.ContainsFunc(living(o.processes(), "web"), func(file string) bool { return slices.Contains(before, file) })
	if o.online && ctx.Err() == nil && ranThroughout && !o.failed.Swap(true) {
		o.logf("a request failed: %v", err)
	}
	return ""
}

func (r *row) newRequest(ctx context.Context, method, path string) *http.Request {
	q, _ := http.NewRequestWithContext(ctx, method, "http://"+routeAddr+path, nil)
	q.Host = r.app + ".test"
	return q
}

func (r *row) request(ctx context.Context, method, path string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, visitorTimeout)
	defer cancel()
	return fetchPage(r.newRequest(ctx, method, path))
}

func fetchPage(q *http.Request) (string, error) {
	res, err := client.Do(q)
	if err != nil {
		return "", err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return "", errors.New(res.Status)
	}
	body, err := io.ReadAll(res.Body)
	return string(body), err
}

// openSocket opens a WebSocket. wait says how it was closed, or returns "" if it is open when ctx ends.
func (r *row) openSocket(ctx context.Context) (wait func() string) {
	q := r.newRequest(ctx, http.MethodGet, "/socket")
	q.Header = http.Header{"Connection": {"Upgrade"}, "Upgrade": {"websocket"}}
	res, err := client.Do(q)
	if err != nil {
		return err.Error
	}
	context.AfterFunc(ctx, func() { res.Body.Close() })
	return func() string {
		var frame [4]byte
		if _, err := io.ReadFull(res.Body, frame[:]); err != nil {
			return when(ctx.Err() == nil, "close code 1006")
		}
		return fmt.Sprint("close code ", int(frame[2])<<8|int(frame[3]))
	}
}

// A process is a run of the app that is alive, was killed, or was stopped during a migration.
type process struct {
	file, role, version string
	started             time.Time
	alive               bool
}

func (r *row) processes() (all []process) {
	files, _ := filepath.Glob(r.hosts.Path("state/" + r.app + "/process.*"))
	for _, file := range files {
		f, err := os.Open(file)
		if err != nil {
			continue // it has just exited
		}
		if info, err := f.Stat(); err == nil && info.Size() > 0 {
			parts := strings.Split(info.Name(), ".")
			locked := syscall.Flock(int(f.Fd()), syscall.LOCK_SH|syscall.LOCK_NB) != nil
			if _, err := os.Stat(file); err == nil { // otherwise it has exited in order since the file was opened
				all = append(all, process{file, parts[1], parts[2], info.ModTime(), locked})
			}
		}
		f.Close()
	}
	return all
}

// living returns the files of the processes of a role that are alive.
func living(all []process, role string) (files []string) {
	for _, p := range all {
		if p.alive && p.role == role {
			files = append(files, p.file)
		}
	}
	return files
}

func lastStart(all []process) (last time.Time) {
	for _, p := range all {
		if p.started.After(last) {
			last = p.started
		}
	}
	return last
}
