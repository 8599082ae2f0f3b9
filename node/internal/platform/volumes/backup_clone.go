package volumes

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/internal/host/diskspace"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/guardian"
	sup "github.com/supnode/supnode/supervisor"
)

// clonePattern names the directory beside a copy that holds its clone during a backup.
const clonePattern = ".clone-*"

// otherMethods is the remedy for a volume that is too large for the method pause.
const otherMethods = "use the method postgres, command or live, or a file system with reflinks, such as XFS"

// clone copies the directories of volumes while their commands are paused. The caller must call remove, even
// after an error.
func (s *store) clone(ctx context.Context, q Source, dirs []string, commands Commands) (clones []string, remove func(), err error) {
	var keys []sup.Key
	var parents []string
	remove = func() {
		for _, dir := range parents {
			_ = removeTree(dir) // otherwise the node's next start does it
		}
	}
	var size int64
	for i, v := range q.Volumes {
		parent, err := os.MkdirTemp(s.dir(v.Key), clonePattern)
		if err != nil {
			return dirs, remove, err
		}
		keys, parents, clones = append(keys, v.Key), append(parents, parent), append(clones, filepath.Join(parent, "data"))
		if !hasReflinks(ctx, parent) {
			size += diskUsage(ctx, dirs[i])
		}
		if err := diskspace.Check(parent, size); err != nil {
			return dirs, remove, fmt.Errorf("cannot make a temporary copy of %d MiB: %w; free some space, or %s",
				size>>20, err, otherMethods)
		}
	}
	err = diskspace.Watch(ctx, parents, func(ctx context.Context) error {
		return commands.Pause(ctx, keys, q.Policy.MaxPause.Std(), func(ctx context.Context) error {
			for i, dir := range dirs {
				if err := runCopy(ctx, "-a", "--reflink=auto", dir+"/.", clones[i]); err != nil {
					return err
				}
			}
			return nil
		})
	})
	if errors.Is(err, guardian.ErrPauseTooLong) {
		cause := fmt.Sprintf("the volume was not copied within max_pause (%s); raise it, or %s", q.Policy.MaxPause, otherMethods)
		err = &Failure{Cause: cause, LongPause: true}
	}
	return clones, remove, err
}

func runCopy(ctx context.Context, args ...string) error {
	var output Tail
	cp := exec.CommandContext(ctx, "cp", args...)
	cp.Stderr = &output
	if err := cp.Run(); err != nil {
		return &Failure{Cause: fmt.Sprintf("cannot copy the volume with cp (%s)", err), Output: output.Line()}
	}
	return nil
}

// hasReflinks reports whether copies of files in dir share their blocks.
func hasReflinks(ctx context.Context, dir string) bool {
	file := filepath.Join(dir, "probe")
	return os.WriteFile(file, []byte{1}, 0o600) == nil && runCopy(ctx, "--reflink=always", file, file+".copy") == nil
}

// staleClones returns the clones that an earlier process has left. It must be called before any backup begins.
func (s *store) staleClones() (dirs []string) {
	if s.root != "" {
		dirs, _ = fs.Glob(os.DirFS(s.path()), "*/*/"+clonePattern) // the pattern is valid
	}
	return dirs
}

// RemoveStaleClones returns a function that deletes the clones of backups that a crash has interrupted.
// The function retries until they are gone or its context is done.
func (s *Service) RemoveStaleClones() func(context.Context) {
	stale := s.store.staleClones()
	return func(ctx context.Context) {
		for {
			var failure error
			for _, dir := range stale {
				if err := s.store.discard(s.store.path(dir)); !errors.Is(err, fs.ErrNotExist) {
					failure = errors.Join(failure, err)
				}
			}
			health.Report(ctx, "delete the temporary copies of interrupted backups", failure)
			if failure == nil || !poll.Sleep(ctx, trashRetry) {
				return
			}
		}
	}
}
