package backup

import (
	"cmp"
	"context"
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
// time=UNIX_MS, cluster=ID and order=N. An archive also has name=NAME, copy=ID and keep=DURATION. The marker has
// complete, until=UNIX_MS, and size:NAME=BYTES for each archive. Its file lists their snapshots and files.
// Format 6 wrote neither keep nor until.
const (
	tagOwn, tagMarker = "supnode", "complete"
	tagCreated        = "created"  // see fsm.Volume.Created
	tagState          = "state"    // on the marker of the cluster's state, so that restic alone can find it
	tagMismatch       = "mismatch" // on the marker of an archive that lacks its volume's layout
)

// snapshot is an element of restic's list.
type snapshot struct {
	ID   string    `json:"id"`
	Tags []string  `json:"tags"`
	Tree string    `json:"tree"`
	Time time.Time `json:"time"`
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
	created  bool
	foreign  bool // see run
	mismatch bool
	keep     time.Duration
}

// isLegacy reports whether the archive is from before retention and layouts were recorded.
// Repositories still hold such backups of format 6.
func (a archive) isLegacy() bool { return a.keep == 0 }

// run is what the repository has of one run.
type run struct {
	cluster   string
	foreign   bool // that cluster is neither this one nor an ancestor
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

	until    time.Time // the archives have no later writes
	mismatch bool
}

func newRunWriter(r restic, began time.Time, order uint64) *runWriter {
	return &runWriter{restic: r, marker: []string{tagMarker}, sizes: map[sup.Key]int64{}, tags: []string{
		tagOwn, "run=" + newID(), fmt.Sprint("time=", began.UnixMilli()), "cluster=" + r.Cluster,
		fmt.Sprint("order=", order),
	}}
}

func (w *runWriter) add(ctx context.Context, t target, write func(io.Writer) error) error {
	v, name := t.volume, t.name()
	tags := append(slices.Clone(w.tags), "name="+name, "copy="+v.Copy, "keep="+t.policy.Keep.Std().String())
	if v.Created {
		tags = append(tags, tagCreated)
	}
	id, size, err := w.restic.save(ctx, fileOf(name), tags, func(to io.Writer) error {
		return write(observedWriter{to, func(int) {
			if w.until.IsZero() || t.policy.Method != sup.BackupPause { // a pause has ended before the first byte
				w.until = time.Now()
			}
		}})
	})
	w.marker, w.sizes[v.Key] = append(w.marker, fmt.Sprintf("size:%s=%d", name, size)), size
	w.index += fmt.Sprintf("%s /%s\n", id, fileOf(name))
	if v.Key == fsm.StateBackup {
		w.marker = append(w.marker, tagState)
	}
	return err
}

// observedWriter calls a function before each write.
type observedWriter struct {
	io.Writer
	observe func(bytes int)
}

func (w observedWriter) Write(p []byte) (int, error) {
	w.observe(len(p))
	return w.Writer.Write(p)
}

// commit marks the run as complete. restic tag would take an exclusive lock and change the snapshots' IDs.
func (w *runWriter) commit(ctx context.Context) error {
	tags := append(slices.Concat(w.tags, w.marker), fmt.Sprint("until=", w.until.UnixMilli()+1))
	if w.mismatch {
		tags = append(tags, tagMismatch)
	}
	_, _, err := w.restic.save(ctx, tagMarker, tags, func(to io.Writer) error {
		_, err := io.WriteString(to, w.index)
		return err
	})
	return err
}

// newCatalog groups snapshots into runs. A run is complete if it has a marker and every archive that this names.
func newCatalog(snapshots []snapshot) (c catalog) {
	byRun, lastOf := map[string][]snapshot{}, map[string]run{}
	for _, s := range snapshots {
		byRun[s.tag("run")] = append(byRun[s.tag("run")], s)
	}
	for id, parts := range byRun {
		ms, err := strconv.ParseInt(parts[0].tag("time"), 10, 64)
		if id == "" || err != nil || !slices.Contains(parts[0].Tags, tagOwn) {
			continue // it belongs to another program
		}
		r := run{cluster: parts[0].tag("cluster"), time: time.UnixMilli(ms).UTC()}
		r.order, _ = strconv.ParseUint(parts[0].tag("order"), 10, 64) // without it, the time decides
		if compareRuns(r, lastOf[r.cluster]) > 0 {
			lastOf[r.cluster] = r
		}
		for _, s := range parts {
			if r.snapshots = append(r.snapshots, s.ID); slices.Contains(s.Tags, tagMarker) {
				r.archives = archivesOf(s, parts, sup.Backup{ID: id, Began: r.time, Time: untilOf(s)})
			}
		}
		c = append(c, r)
	}
	slices.SortFunc(c, func(a, b run) int {
		return cmp.Or(lastOf[b.cluster].time.Compare(lastOf[a.cluster].time),
			compareRuns(b, a), cmp.Compare(a.snapshots[0], b.snapshots[0]))
	})
	return c
}

// untilOf returns the time after which the archives of a marker have no writes.
func untilOf(marker snapshot) time.Time {
	if ms, err := strconv.ParseInt(marker.tag("until"), 10, 64); err == nil {
		return time.UnixMilli(ms).UTC()
	}
	return marker.Time.UTC()
}

// seenBy returns the runs of a cluster, followed by those of its ancestors and then those of other clusters.
func (c catalog) seenBy(cluster string, ancestors []string) catalog {
	var own, inherited, foreign catalog
	for _, r := range c {
		switch {
		case r.cluster == cluster:
			own = append(own, r)
		case slices.Contains(ancestors, r.cluster):
			inherited = append(inherited, r)
		default:
			r.foreign = true
			foreign = append(foreign, r)
		}
	}
	return slices.Concat(own, inherited, foreign)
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
		b.Size, _ = strconv.ParseInt(size, 10, 64) // a download checks the space again
		a := archive{Backup: b, created: slices.Contains(parts[i].Tags, tagCreated), mismatch: slices.Contains(marker.Tags, tagMismatch)}
		a.keep, _ = time.ParseDuration(parts[i].tag("keep")) // see isLegacy
		archives = append(archives, a)
	}
	return archives
}

// of returns the backups with a name, or all if it is empty, newest first.
func (c catalog) of(name string) (archives []archive) {
	for _, r := range c {
		for _, a := range r.archives {
			if name == "" || a.Name == name {
				a.foreign = r.foreign
				archives = append(archives, a)
			}
		}
	}
	return archives
}
