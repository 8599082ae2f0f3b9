package app

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/app/judge"
	"github.com/supnode/supnode/test/jepsen-lite/proc"
)

// watchMachine records when the machine is short of CPU.
func (w *world) watchMachine() {
	const pause = 250 * time.Millisecond
	stall := max(w.TTL, 3*time.Second) / 3 // enough to endanger a lease
	w.record(func(_ *judge.History, now judge.Time) { w.sampled = now })
	waited, _ := proc.Waited()
	w.observe(pause, func() {
		total, _ := proc.Waited()
		w.record(func(h *judge.History, now judge.Time) {
			s := judge.Span{Start: w.sampled, End: now}
			if total-waited > (now-w.sampled)*9/10 {
				h.Busy = append(h.Busy, s)
			}
			if now-w.sampled > pause+stall {
				h.Stalls = append(h.Stalls, s)
			}
			w.sampled, waited = now, total
		})
	})
}

// watchCluster records the status of every host, and the database's processes.
func (w *world) watchCluster() {
	for _, at := range w.hosts {
		w.observe(2*time.Second, func() {
			problems, unready := w.readStatus(at)
			w.record(func(h *judge.History, now judge.Time) {
				h.Statuses = append(h.Statuses, judge.Status{
					At: now, Host: at.name, Problems: problems, Unready: errorText(unready), Silent: errors.As(unready, new(*url.Error)),
				})
			})
		})
	}
	w.observe(time.Second, func() {
		hosts := w.findDatabases()
		w.record(func(h *judge.History, now judge.Time) {
			h.Censuses = append(h.Censuses, judge.Census{At: now, Hosts: hosts})
		})
	})
}

func (w *world) get(h *host, path string, into any) error {
	body, err := w.fetch(w.api, http.MethodGet, "https://"+h.addr+":8101/v1/"+path, "", http.Header{"Authorization": {"Bearer " + w.token}})
	if err != nil {
		return err
	}
	return json.Unmarshal(body, into)
}

// readStatus makes the queries of supnode status, which costs far less CPU than running it.
func (w *world) readStatus(h *host) (problems []judge.Problem, unready error) {
	var list struct{ Problems []judge.Problem }
	if err := w.get(h, "problems?timeout=2s", &list); err != nil {
		return nil, err
	}
	var shop struct {
		Health struct{ Ready, Desired, Stopped int }
	}
	unready = w.get(h, "supervisors/shop?timeout=2s", &shop)
	if n := shop.Health; unready == nil && (n.Ready == 0 || n.Ready < n.Desired+n.Stopped) {
		unready = fmt.Errorf("%d of %d children are ready", n.Ready, n.Desired+n.Stopped)
	}
	return list.Problems, unready
}

// findLeader returns the name of the leader, or "" if the first host does not know it.
func (w *world) findLeader() string {
	var status struct{ Leader string }
	_ = w.get(w.hosts[0], "status", &status)
	return status.Leader
}

// findDatabases returns the host of each container in which PostgreSQL runs.
func (w *world) findDatabases() (hosts []string) {
	found := map[int]string{}
	for _, h := range w.hosts {
		for _, pid := range h.processes(databaseProcess) {
			found[pid] = h.name
		}
	}
	// Processes that are still alive after the search have run at the same time.
	seen := map[string]bool{}
	for pid, name := range found {
		if container, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/mnt", pid)); err == nil && !seen[container] {
			seen[container], hosts = true, append(hosts, name)
		}
	}
	slices.Sort(hosts)
	return hosts
}
