package app

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/app/judge"
)

// drills are procedures that bring their own fault, at the moment when it matters. Random faults rarely hit it.
var drills = []Step{
	{"deploy-stalled", "deploy while the disk of a follower is stalled", isolated, spareHost, (*world).deployWithStalledDisk},
	{"deploy-migrating", "deploy a version that migrates for 45 s before it listens", isolated, noHost, (*world).deployMigration},
	{"restore-failing", "restore a backup whose data the repository has lost", isolated, noHost, (*world).restoreLostBackup},
	{"lose-majority", "cut all hosts off from each other, and visit the database's host", disruptive, databaseHost, (*world).loseMajority},
	{"boot-alone", "cut the power of all hosts, and boot one long before the others", disruptive, oneHost, (*world).bootAlone},
	{"power-cut-all-computing", "cut the power of all hosts, whose replicas then compute for 45 s together", disruptive, noHost, (*world).bootComputing},
}

// deployWithStalledDisk expects a server whose Raft log is behind to send its visitors to the new replicas.
// The server is drained first, because no container can start or stop on it.
func (w *world) deployWithStalledDisk(h *host, _ time.Duration) error {
	if err := w.operate("supnode drain --wait --timeout 4m %s", h.name); err != nil {
		return errors.Join(err, w.undrain(h))
	}
	err := w.event(judge.Fault, "disk-stalled "+h.name, func() error {
		return h.stallDisk(func() error { return w.deploy(nil, 0) })
	})
	return errors.Join(err, w.undrain(h))
}

// webProbe matches the line with the web app's probe, in the manifest and in the Compose file.
var webProbe = regexp.MustCompile(`(?m)^ +(ready: \{http|healthcheck: \{test: wget).*\n`)

// deployMigration omits the probe, which has its own time limit, so that only the defaults of a route apply.
func (w *world) deployMigration(*host, time.Duration) error {
	err := w.applyText(webProbe.ReplaceAllString(w.manifest.text, ""), w.tagged("migrating"))
	if err == nil {
		// The table exists only if the migration has finished. Without it, the next deploy migrates again.
		err = w.operate("supnode exec shop/db -- psql -c 'drop table migrated'")
	}
	return errors.Join(err, w.apply(w.image))
}

// restoreLostBackup expects the restore to fail before it has stopped the database.
func (w *world) restoreLostBackup(*host, time.Duration) error {
	if err := w.backUp(nil, 0); err != nil {
		return err
	}
	if err := w.operate("mv backups/data lost; mkdir backups/data"); err != nil {
		return err
	}
	var err error
	if w.operate("supnode volumes restore shop/pgdata --yes") == nil {
		err = errors.New("the restore of a lost backup succeeded")
	}
	return errors.Join(err, w.operate("cp -aT lost backups/data; rm -r lost"))
}

// loseMajority expects a host with the database and a replica to serve the site alone.
func (w *world) loseMajority(h *host, hold time.Duration) error {
	if len(h.processes(webProcess)) == 0 { // a failover has moved it
		if err := w.operate("supnode restart shop/web"); err != nil {
			return err
		}
	}
	if len(h.processes(webProcess)) == 0 {
		w.print("%-8s %s has no replica", "missed", h.name)
		return nil
	}
	// Requests that have chosen a replica on another host fail until the proxy has noticed the cut.
	settle := 2 * max(w.TTL, 5*time.Second)
	hold = max(hold, settle)
	from := w.now() + settle
	if err := drop("forward", "")(w, nil, settle+hold); err != nil {
		return err
	}
	w.record(func(history *judge.History, _ judge.Time) {
		history.Minorities = append(history.Minorities, judge.Minority{Span: judge.Span{Start: from, End: from + hold}, Host: h.name})
	})
	return nil
}

// blog is a second app. Unlike the shop, it is newer than the servers' snapshots.
const blog = `name: blog
restart_intensity: {exceeded: wait}
children:
  - {id: web, image: "%s", network: private, container_port: 3000, route: {hosts: [%s], tls: "off"}}`

// bootAlone expects a server that starts without a quorum to remember old and recent apps.
func (w *world) bootAlone(first *host, hold time.Duration) error {
	const bootTime = time.Minute
	if err := w.operate("echo '"+blog+"' | supnode apply -", w.image, first.domain()); err != nil {
		return err
	}
	w.sleep(hold)
	if err := together(w.hosts, func(_ int, h *host) error { return h.powerOff(w.ctx) }); err != nil {
		return err
	}
	if err := first.powerOn(w.ctx); err != nil {
		return err
	}
	if err := w.retryFor(bootTime, func() error { return w.checkRemembersApps(first) }); err != nil {
		return err
	}
	others := slices.DeleteFunc(slices.Clone(w.hosts), func(h *host) bool { return h == first })
	if err := together(others, func(_ int, h *host) error { return h.powerOn(w.ctx) }); err != nil {
		return err
	}
	if err := w.awaitRecovery(); err != nil {
		return err
	}
	return w.operate("supnode rm --force blog")
}

// startWork is the CPU time of each replica's start in bootComputing. The three replicas share one processor, so
// together they need longer than the default init_timeout.
const startWork = 15 * time.Second

// bootComputing expects that no replica is killed for waiting for a processor after a power cut.
func (w *world) bootComputing(_ *host, hold time.Duration) error {
	if err := together(w.hosts, func(_ int, h *host) error { return h.powerOff(w.ctx) }); err != nil {
		return err
	}
	w.sleep(hold)
	w.computing.begun.Store(0)
	w.computing.finished.Store(0)
	w.computing.enabled.Store(true)
	defer w.computing.enabled.Store(false)
	if err := together(w.hosts, func(_ int, h *host) error { return h.powerOn(w.ctx) }); err != nil {
		return err
	}
	err := w.retry(func() error {
		if begun, finished := w.computing.begun.Load(), w.computing.finished.Load(); begun == 0 || finished < begun {
			return fmt.Errorf("%d of %d starts of replicas have finished their work", finished, begun)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return w.awaitRecovery()
}

// computingStarts makes the replicas compute when they start, and counts those starts.
type computingStarts struct {
	enabled         atomic.Bool
	begun, finished atomic.Int32
}

// ServeHTTP answers a replica's GET with the CPU time of its start. The replica posts once it has used that time.
func (c *computingStarts) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.Method == http.MethodPost:
		c.finished.Add(1)
	case c.enabled.Load():
		c.begun.Add(1)
		fmt.Fprint(w, startWork)
	}
}

// checkRemembersApps returns nil if a host without a leader calls the apps unavailable, as opposed to unknown.
// To answer at all, it needs the shop's certificate and the operator's token.
func (w *world) checkRemembersApps(h *host) error {
	unavailable := func(err error) bool { return strings.HasPrefix(errorText(err), "503 ") }
	for url, client := range map[string]*http.Client{
		"https://" + site:      w.browser(h, false, false),
		"http://" + h.domain(): {Timeout: visitTimeout},
	} {
		if _, err := w.fetch(client, http.MethodGet, url, "", http.Header{}); !unavailable(err) {
			return fmt.Errorf("a visitor of %s should get status 503, but got: %v", url, err)
		}
	}
	err := w.get(h, "supervisors/blog?consistency=stale&timeout=5s", new(any))
	if err != nil && !unavailable(err) {
		return fmt.Errorf("the operator should get the blog or status 503, but got: %w", err)
	}
	return nil
}
