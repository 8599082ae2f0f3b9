package backup

import (
	"fmt"
	"slices"
	"strings"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// quickBackup is the longest time that a backup may take for the second in which it began to select it.
const quickBackup = 2 * time.Second

// choose returns the backup of a volume that a request's at selects. limit is the time up to which other volumes
// may then have writes. It is zero if at is empty.
func (c catalog) choose(name, at string) (_ archive, limit time.Time, err error) {
	all := c.of(name)
	if names := c.volumesOf(sup.Name(name)); len(names) > 0 {
		return archive{}, limit, &sup.Problem{Code: sup.CodeVolumeNotFound, Name: name, Detail: fmt.Sprintf(
			"%s is an app; name one of its volumes that have backups: %.1000s", name, strings.Join(names, ", "))}
	}
	if len(all) == 0 || keyOf(name).Supervisor == "" {
		return archive{}, limit, &sup.Problem{Code: sup.CodeVolumeNotFound, Name: name, Detail: fmt.Sprintf(
			"the repository has no backup of volume %.300s; see `supnode backups history`", name)}
	}
	if i := slices.IndexFunc(all, func(a archive) bool { return a.ID == at }); i >= 0 {
		return all[i], all[i].Time, nil
	}
	if at != "" {
		limit, err = time.Parse(time.RFC3339, at)
		if err != nil || limit.IsZero() {
			return archive{}, limit, fmt.Errorf("no backup of %s has the ID %.100q; see `supnode backups history %[1]s`", name, at)
		}
		if a, found, err := c.namedBy(name, limit); found || err != nil {
			return a, a.Time, err
		}
	}
	a, err := c.newest(name, limit)
	return a, limit, err
}

// volumesOf returns the volumes of an app that have backups, sorted.
func (c catalog) volumesOf(app sup.Name) (names []string) {
	for _, a := range c.of("") {
		if app != "" && keyOf(a.Name).Supervisor == app {
			names = append(names, a.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// newest returns the newest backup of a volume that has no writes after limit, which may be zero for none.
func (c catalog) newest(name string, limit time.Time) (archive, error) {
	for _, a := range c.timeline(name) {
		if limit.IsZero() {
			if full, ok := c.beforeEmptyStart(a); ok {
				return archive{}, fmt.Errorf("the newest backup of %s (%s) is of a copy that began empty, "+
					"and the last one of the previous copy is %s, from %s; choose with --at ID",
					name, a.ID, full.ID, full.Time.Format(time.RFC3339))
			}
			return a, nil
		}
		if !a.Time.After(limit) {
			return a, nil
		}
	}
	return archive{}, fmt.Errorf("no backup of %s is as old as that time; see `supnode backups history %[1]s`", name)
}

// namedBy returns the backup whose own time at is: that of its end, of its beginning, or the second of its beginning.
// A whole second may also mean "no later writes", so namedBy fails where the two meanings differ by much.
func (c catalog) namedBy(name string, at time.Time) (_ archive, found bool, err error) {
	all, isSecond := c.of(name), at.Nanosecond() == 0
	for _, a := range all {
		if a.Time.Equal(at) || !isSecond && a.Began.Equal(at.Truncate(time.Millisecond)) { // the repository has milliseconds
			return a, true, nil
		}
	}
	began := slices.DeleteFunc(c.timeline(name), func(a archive) bool { return !a.Began.Truncate(time.Second).Equal(at) })
	if len(began) == 0 {
		return archive{}, false, nil
	}
	a := began[0]
	earlier, err := c.newest(name, at)
	hasEarlier := err == nil
	isShownTime := hasEarlier && at.Sub(earlier.Time) < time.Second // the CLI rounds the time of a backup up
	if len(began) == 1 && !isShownTime && a.Time.Sub(a.Began) <= quickBackup {
		return a, true, nil
	}
	if hasEarlier {
		began = append(began, earlier)
	}
	var choices []string
	for _, b := range began {
		choices = append(choices, fmt.Sprintf("%s has writes until %s", b.ID, b.Time.Format(time.RFC3339Nano)))
	}
	return archive{}, false, fmt.Errorf("a backup of %s began in that second and has later writes; choose with --at ID: %s",
		name, strings.Join(choices, ", and "))
}

// timeline returns the backups of a volume, newest first, without those of a cluster that has run beside this one.
// The backups of another cluster remain if they are older than all that are not, as after a take-over.
func (c catalog) timeline(name string) []archive {
	all := c.of(name)
	own := slices.IndexFunc(all, func(a archive) bool { return a.foreign }) // these come last
	if own <= 0 {
		return all
	}
	oldest := all[own-1].Time
	return slices.DeleteFunc(all, func(a archive) bool { return a.foreign && !a.Time.Before(oldest) })
}

// beforeEmptyStart returns the last backup of a volume's previous copy, if a is of a copy that began empty.
func (c catalog) beforeEmptyStart(a archive) (archive, bool) {
	all, timeline := c.of(a.Name), c.timeline(a.Name)
	for _, earlier := range all[slices.IndexFunc(all, func(b archive) bool { return b.ID == a.ID })+1:] {
		if a.created && earlier.Copy != a.Copy && slices.Contains(timeline, earlier) {
			return earlier, true
		}
	}
	return archive{}, false
}
