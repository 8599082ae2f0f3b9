package logstore

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/internal/host/diskspace"
	"github.com/supnode/supnode/internal/poll"
)

// pruneInterval is how often retention is applied.
const pruneInterval = time.Hour

// oldLog is a command's log with its rotated files and timestamps.
type oldLog struct {
	path  string // the path of CHILD.log
	files []string
	size  int64
	last  time.Time // time of the last write
	own   bool      // it has timestamps or an index, so a node has written it
}

// Keep applies MaxAge and MaxTotal periodically until ctx ends. It never removes the log of a
// running command. It also retries the logs that cannot be written.
func (l *Logs) Keep(ctx context.Context) {
	var retries sync.WaitGroup
	defer retries.Wait()
	retries.Go(func() {
		for range poll.Tick(ctx, retryInterval) {
			for _, c := range l.blockedWriters() {
				c.retry()
			}
		}
	})
	for range poll.Every(ctx, pruneInterval) {
		l.prune(ctx, time.Now())
	}
}

func (l *Logs) prune(ctx context.Context, now time.Time) {
	logs, total, err := l.all(ctx)
	if err != nil {
		l.logger.Warn("cannot list command logs", "dir", l.dir, "error", err)
	}
	health.Report(ctx, "remove old logs", cmp.Or(l.removeOldest(logs, total, now), err))
}

// removeOldest removes logs until the rest are within both limits. It continues after a failure.
func (l *Logs) removeOldest(logs []*oldLog, total int64, now time.Time) (failure error) {
	slices.SortFunc(logs, func(a, b *oldLog) int { return a.last.Compare(b.last) })
	most := l.maxTotal()
	for _, old := range logs {
		aged := now.Sub(old.last) > l.config.MaxAge
		if !aged && total <= most {
			break // the rest are newer
		}
		if removed, err := l.remove(old); !removed {
			failure = cmp.Or(failure, err)
			continue
		}
		total -= old.size
		l.logger.Info("removed an old log",
			"log", old.path, "bytes", old.size, "last_written", old.last.UTC().Format(time.RFC3339), "too_old", aged)
	}
	if failure == nil && total > most {
		failure = errors.New("the logs of running commands exceed exec.logs.max_total; lower exec.logs.max_size or max_files")
		l.logger.Warn("logs of running commands exceed exec.logs.max_total; lower exec.logs.max_size or max_files",
			"bytes", total, "max_total", most)
	}
	return failure
}

// maxTotal returns the size limit for all logs together.
func (l *Logs) maxTotal() int64 {
	if l.config.MaxTotal > 0 {
		return l.config.MaxTotal
	}
	disk, err := diskspace.Measure(l.dir)
	if err != nil || disk.Total == 0 {
		return 1 << 62
	}
	return disk.Total / 10
}

// remove deletes a log, and its directory if that becomes empty, unless the command is running.
func (l *Logs) remove(old *oldLog) (removed bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open[old.path] != nil {
		return false, nil
	}
	for _, f := range slices.Backward(old.files) { // the hidden files go last, because they mark the log as ours
		if err := os.Remove(f); err != nil && !errors.Is(err, fs.ErrNotExist) {
			l.logger.Warn("cannot remove old log", "error", err)
			return false, err
		}
	}
	delete(l.begins, old.path)
	for dir := filepath.Dir(old.path); dir != l.dir && os.Remove(dir) == nil; dir = filepath.Dir(dir) {
	}
	return true, nil
}

// partOfLog finds the log that a file is part of: CHILD.log, CHILD.log.3, .CHILD.log.times, .CHILD.log.index.
var partOfLog = regexp.MustCompile(`^(?:(.+\.log)|\.(.+\.log)\.(?:times|index))(?:\.[0-9]+)?$`)

// all returns the logs that a node has written, and their total size. A program that embeds the node may keep
// its own logs in the same directory.
func (l *Logs) all(ctx context.Context) (logs []*oldLog, total int64, failed error) {
	byPath := map[string]*oldLog{}
	_ = filepath.WalkDir(l.dir, func(path string, d fs.DirEntry, err error) error {
		switch {
		case ctx.Err() != nil:
			return fs.SkipAll
		case errors.Is(err, fs.ErrNotExist): // rotated meanwhile, or nothing was ever written
			return nil
		case err != nil || d.IsDir():
			failed = cmp.Or(failed, err) // an unreadable directory must not hide the later ones
			return nil
		}
		name := partOfLog.FindStringSubmatch(d.Name())
		info, err := d.Info()
		if name == nil || err != nil || !info.Mode().IsRegular() {
			return nil // not a log file
		}
		of := filepath.Join(filepath.Dir(path), strings.Join(name[1:], ""))
		old := byPath[of]
		if old == nil {
			old = &oldLog{path: of}
			byPath[of] = old
			logs = append(logs, old)
		}
		old.files, old.size = append(old.files, path), old.size+info.Size()
		old.own = old.own || name[2] != ""
		if info.ModTime().After(old.last) {
			old.last = info.ModTime()
		}
		return nil
	})
	logs = slices.DeleteFunc(logs, func(old *oldLog) bool { return !old.own })
	for _, old := range logs {
		total += old.size
	}
	return logs, total, failed
}
