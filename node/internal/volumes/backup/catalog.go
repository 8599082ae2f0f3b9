package backup

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// A run is stored as one snapshot for each archive, followed by a marker. All have the tags supnode, run=ID,
// time=UNIX_MS, cluster=ID and order=N. An archive also has name=NAME and copy=ID. The marker has complete, and
// size:NAME=BYTES for each archive. Its file lists their snapshots and files.
const (
	tagOwn, tagMarker = "supnode", "complete"
	tagCreated        = "created" // see fsm.Volume.Created
	tagState          = "state"   // on the marker of the cluster's state, so that restic alone can find it
)

// Retention, which applies to the backups of the current copy.
const (
	keepNewest, keepDays, keepWeeks = 7, 7, 4
	// abandonedAfter is the age at which an incomplete run is forgotten. A former leader may be finishing a newer one.
	abandonedAfter = 24 * time.Hour
)

// snapshot is an element of restic's list.
type snapshot struct {
	ID   string   `json:"id"`
	Tags []string `json:"tags"`
}

func (s snapshot) tag(name string) string {
	for _, tag := range s.Tags {
		if value, ok := strings.CutPrefix(tag, name+"="); ok {
			return value
		}
	}
	return ""
}

// archive is a backup of one volume or of the state.
type archive struct {
	sup.Backup
	created bool
}

// run is what the repository has of one run.
type run struct {
	cluster   string
	time      time.Time
	order     uint64 // the position of the cluster's log, which grows even if a clock goes back
	snapshots []string
	archives  []archive // nil unless the run is complete
}

// catalog lists the runs, newest first.
type catalog []run

func nameOf(k sup.Key) string {
	if k.Supervisor == "" {
		return string(k.Child)
	}
	return k.String()
}

func keyOf(name string) sup.Key {
	if of, child, ok := strings.Cut(name, "/"); ok {
		return sup.Key{Supervisor: sup.Name(of), Child: sup.ChildID(child)}
	}
	return sup.Key{Child: sup.ChildID(name)}
}

// fileOf returns the name of an archive within its snapshot.
func fileOf(name string) string {
	if strings.Contains(name, "/") {
		return strings.ReplaceAll(name, "/", ".") + ".tar"
	}
	return name
}

// runWriter adds a run to the repository.
type runWriter struct {
	restic restic
	tags   []string
	marker []string // its further tags
	index  string   // its file
	sizes  map[sup.Key]int64
}

func newRunWriter(r restic, began time.Time, order uint64) *runWriter {
	return &runWriter{restic: r, marker: []string{tagMarker}, sizes: map[sup.Key]int64{}, tags: []string{
		tagOwn, "run=" + strings.ToLower(rand.Text()[:10]), fmt.Sprint("time=", began.UnixMilli()), "cluster=" + r.Cluster,
		fmt.Sprint("order=", order),
	}}
}

func (w *runWriter) add(ctx context.Context, v fsm.Volume, write func(io.Writer) error) error {
	name := nameOf(v.Key)
	tags := append(slices.Clone(w.tags), "name="+name, "copy="+v.Copy)
	if v.Created {
		tags = append(tags, tagCreated)
	}
	id, size, err := w.restic.save(ctx, fileOf(name), tags, write)
	w.marker, w.sizes[v.Key] = append(w.marker, fmt.Sprintf("size:%s=%d", name, size)), size
	w.index += fmt.Sprintf("%s /%s\n", id, fileOf(name))
	if v.Key == fsm.StateBackup {
		w.marker = append(w.marker, tagState)
	}
	return err
}

// commit marks the run as complete. restic tag would take an exclusive lock and change the snapshots' IDs.
func (w *runWriter) commit(ctx context.Context) error {
	_, _, err := w.restic.save(ctx, tagMarker, slices.Concat(w.tags, w.marker), func(to io.Writer) error {
		_, err := io.WriteString(to, w.index)
		return err
	})
	return err
}

func readCatalog(ctx context.Context, r restic) (catalog, error) {
	var snapshots []snapshot
	err := r.query(ctx, idleTimeout, &snapshots, "snapshots", "--tag", tagOwn)
	return newCatalog(snapshots), err
}

// newCatalog groups snapshots into runs. A run is complete if it has a marker and every archive that this names.
func newCatalog(snapshots []snapshot) (c catalog) {
	byRun, lastOf := map[string][]snapshot{}, map[string]run{}
	for _, s := range snapshots {
		byRun[s.tag("run")] = append(byRun[s.tag("run")], s)
	}
	for id, parts := range byRun {
		ms, err := strconv.ParseInt(parts[0].tag("time"), 10, 64)
		if id == "" || err != nil {
			continue // another program uses our tag
		}
		r := run{cluster: parts[0].tag("cluster"), time: time.UnixMilli(ms).UTC()}
		r.order, _ = strconv.ParseUint(parts[0].tag("order"), 10, 64) // without it, the time decides
		if compareRuns(r, lastOf[r.cluster]) > 0 {
			lastOf[r.cluster] = r
		}
		for _, s := range parts {
			if r.snapshots = append(r.snapshots, s.ID); slices.Contains(s.Tags, tagMarker) {
				r.archives = archivesOf(s, parts, sup.Backup{ID: id, Time: r.time})
			}
		}
		c = append(c, r)
	}
	slices.SortFunc(c, func(a, b run) int {
		return cmp.Or(lastOf[b.cluster].time.Compare(lastOf[a.cluster].time), compareRuns(b, a), cmp.Compare(a.snapshots[0], b.snapshots[0]))
	})
	return c
}

// compareRuns orders two runs of one cluster.
func compareRuns(a, b run) int { return cmp.Or(cmp.Compare(a.order, b.order), a.time.Compare(b.time)) }

// archivesOf returns the archives that a marker names, or nil if one is missing.
func archivesOf(marker snapshot, parts []snapshot, b sup.Backup) (archives []archive) {
	for _, tag := range marker.Tags {
		entry, ok := strings.CutPrefix(tag, "size:")
		if !ok {
			continue
		}
		name, size, _ := strings.Cut(entry, "=")
		i := slices.IndexFunc(parts, func(s snapshot) bool { return s.tag("name") == name })
		if i < 0 {
			return nil
		}
		b.Name, b.Copy, b.Snapshot = name, parts[i].tag("copy"), parts[i].ID
		b.Size, _ = strconv.ParseInt(size, 10, 64) // it is only shown
		archives = append(archives, archive{b, slices.Contains(parts[i].Tags, tagCreated)})
	}
	return archives
}

// of returns the backups with a name, or all if it is empty, newest first.
func (c catalog) of(name string) (archives []archive) {
	for _, r := range c {
		for _, a := range r.archives {
			if name == "" || a.Name == name {
				archives = append(archives, a)
			}
		}
	}
	return archives
}

// expired returns the snapshots that retention does not keep. Only backups of current copies expire, so those
// of an empty copy never push out the last ones with data. Days and weeks count only if they have a backup, so
// an outage does not either. A run stays while any of its archives is kept.
func (c catalog) expired(current map[string]target, cluster string, now time.Time) (snapshots []string) {
	type history struct {
		count       int
		days, weeks map[int]bool
	}
	histories := map[string]*history{}
	// isFirst reports whether a period is new and among the first few.
	isFirst := func(periods map[int]bool, period, most int) bool {
		first := !periods[period] && len(periods) < most
		if first {
			periods[period] = true
		}
		return first
	}
	for _, r := range c {
		keep := r.archives == nil && (r.cluster != cluster || now.Sub(r.time) < abandonedAfter)
		for _, a := range r.archives {
			t, h := current[a.Name], histories[a.Name]
			if t.volume.Copy != a.Copy || t.policy.Method == sup.BackupOff { // off has no keep that says how long
				keep = true
				continue
			} else if h == nil {
				h = &history{days: map[int]bool{}, weeks: map[int]bool{}}
				histories[a.Name] = h
			}
			h.count++
			year, week := r.time.ISOWeek()
			daily, weekly := isFirst(h.days, r.time.Year()*400+r.time.YearDay(), keepDays), isFirst(h.weeks, year*100+week, keepWeeks)
			keep = keep || daily || weekly || h.count <= keepNewest || now.Sub(r.time) < t.policy.Keep.Std()
		}
		if !keep {
			snapshots = append(snapshots, r.snapshots...)
		}
	}
	return snapshots
}
