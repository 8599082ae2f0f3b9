package podman

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/supnode/supnode/internal/host/diskspace"
)

// storageDirs are the directories that a pull writes to.
type storageDirs struct{ images, records, layers, temp string }

// findStorage asks Podman for its directories, and removes the downloads of a previous process.
func (e *Engine) findStorage() storageDirs {
	out, err := run(e.ctx, "info",
		"--format={{.Store.GraphRoot}}\n{{.Store.GraphDriverName}}\n{{.Store.ImageCopyTmpDir}}\n{{.Store.ImageStore.Number}}")
	if err != nil && e.ctx.Err() == nil {
		e.config.Log.Warn("cannot find Podman's storage; checking the free space of its default directories", "error", err)
	}
	lines := strings.Split(out+"\n\n\n", "\n")
	dirs := storageDirs{images: cmp.Or(lines[0], "/var/lib/containers/storage"), temp: cmp.Or(lines[2], os.Getenv("TMPDIR"), "/var/tmp")}
	dirs.records = filepath.Join(dirs.images, lines[1]+"-images")
	dirs.layers = filepath.Join(dirs.images, lines[1]+"-layers")
	r := readRecords(dirs)
	e.recordsComplete.Store(r != nil && lines[3] == strconv.Itoa(len(r.images)))
	e.removeStale(dirs.temp, "pull-")
	e.storageFound.Store(true)
	return dirs
}

// pullWithinReserve pulls an image and returns its ID. The unpacked size of an image is not known in
// advance, so a pull that takes from the reserve of a disk is canceled and undone.
func (e *Engine) pullWithinReserve(
	ctx context.Context, p *pull, transport, name string, env []string, before map[string]listed,
) (id string, err error) {
	dirs := e.storage()
	temp, err := os.MkdirTemp(dirs.temp, e.prefix+"pull-") // a canceled podman leaves its downloads
	if err != nil {
		return "", err
	}
	pull := command{args: []string{"pull", "--quiet", debugFlag, transport + name}, env: append([]string{"TMPDIR=" + temp}, env...)}
	err = diskspace.Watch(ctx, []string{dirs.images, dirs.temp}, func(ctx context.Context) (err error) {
		id, err = e.runPull(ctx, pull, &p.joined)
		id, _, _ = strings.Cut(id, "\n") // it is repeated for each tag of an archive
		return errors.Join(err, os.RemoveAll(temp))
	})
	_ = os.Remove(temp) // if the pull did not begin
	if errors.Is(err, diskspace.ErrNoSpace) {
		_, _ = listImages(ctx) // Podman removes a partly written layer when it next locks its storage
		if found, missing := inspect(ctx, cmp.Or(id, name)); missing == nil && before[found.ID].ID == "" {
			err = errors.Join(err, removeImage(ctx, found.ID))
		}
	}
	return id, err
}

// room returns the free space of the fuller of the disks to which a pull writes.
func (e *Engine) room() int64 {
	dirs := e.storage()
	images, _ := diskspace.Measure(dirs.images) // a disk that cannot be measured gains no room
	temp, _ := diskspace.Measure(dirs.temp)
	return min(images.Free, temp.Free)
}

// makeRoom removes the unneeded images without a grace period, for a pull that has run out of space. It reports
// whether any were removed since that pull began.
func (e *Engine) makeRoom(ctx context.Context, p *pull) bool {
	if e.config.Needed == nil {
		return false
	}
	e.makingRoom.Lock()
	defer e.makingRoom.Unlock()
	oldest := p.began // what the current pulls have added is not needed by anyone yet
	e.mu.Lock()
	for _, other := range e.pulls {
		if other.began.Before(oldest) {
			oldest = other.began
		}
	}
	e.mu.Unlock()
	keep, err := e.config.Needed(ctx)
	removed := 0
	if err == nil {
		removed, err = e.collect(ctx, keep, time.Since(oldest), true)
	}
	if err != nil {
		e.config.Log.Warn("cannot remove unused images to make room", "error", err)
	}
	if removed > 0 {
		e.madeRoom = time.Now()
	}
	return e.madeRoom.After(p.began)
}

// IsShortOfSpace reports whether the node has pulled images onto a disk that is now nearly full.
func (e *Engine) IsShortOfSpace() bool {
	e.mu.Lock()
	pulled := len(e.inventory.Pulled)
	e.mu.Unlock()
	return pulled > 0 && diskspace.IsShort(e.storage().images)
}

// reserveWriter writes to a file unless that would take from the reserve of its disk.
type reserveWriter struct{ file *os.File }

func (w reserveWriter) Write(p []byte) (int, error) {
	if err := diskspace.Check(filepath.Dir(w.file.Name()), int64(len(p))); err != nil {
		return 0, err
	}
	return w.file.Write(p)
}
