//go:build linux

package guardian

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/supnode/supnode/internal/container/podman"
	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/account"
	sup "github.com/supnode/supnode/supervisor"
)

// awaitBundles reports whether a task must wait for its bundles, image or volumes. If so, it is prepared again when
// they are ready, so that init_timeout does not include a download.
func (r *Runner) awaitBundles(t *task) bool {
	spec := sup.ChildSpec{Behavior: sup.ExecBehavior, Args: t.spawn.Args}
	if t.bundles != nil || len(spec.Bundles())+len(spec.Images())+len(spec.Mounts()) == 0 {
		return false
	}
	p, err := ParseProgram(t.spawn.Args)
	if err != nil {
		return false // setUp reports the error
	}
	ctx, cancel := context.WithCancel(context.Background())
	held := &taskBundles{cancel: cancel}
	t.bundles = held
	r.work.Go(func() {
		var release func()
		held.dir, release, held.err = p.acquire(ctx, r.config, t.spawn.Key)
		defer release()
		if held.err == nil {
			held.image, held.err = p.acquireImage(ctx, r.config, t.spawn)
		}
		if held.err == nil {
			files := &podman.ImageFiles{Image: held.image}
			held.image.Config.Volumes = files.AnonymousVolumes(ctx, sup.ExecArgs(p))
			held.volumes, held.err = r.openVolumes(ctx, p, t.spawn, files)
			if held.err == nil && p.Replaces != "" {
				held.bypassesEntrypoint, held.err = files.BypassesEntrypoint(ctx, sup.ExecArgs(p))
			}
			files.Close()
		}
		r.mu.Lock()
		r.unprepared = append(r.unprepared, t)
		r.wakeLoop()
		r.mu.Unlock()
		<-ctx.Done() // hold the bundles until the task releases them
	})
	return true
}

// ownID stands for the user or group ID of this process.
const ownID = -1

// openVolumes returns the directories of an incarnation's named volumes. It checks the command first, so
// that a volume is not created on a node that cannot run the command.
func (r *Runner) openVolumes(ctx context.Context, p Program, spawn agent.Spawn, files *podman.ImageFiles) (map[sup.ChildID]string, error) {
	mounts := p.namedVolumes()
	if len(mounts) == 0 {
		return nil, nil
	}
	if err := r.startable(spawn.Args); err != nil {
		return nil, err
	}
	u := VolumeUser{Key: spawn.Key, Inc: spawn.Inc, UID: ownID, GID: ownID}
	if p.Image != "" {
		u.Initial = func(name sup.ChildID) (dir string, uid, gid int, err error) {
			m := mounts[slices.IndexFunc(mounts, func(m sup.Mount) bool { return m.Volume == name })]
			if dir, err = files.Dir(ctx, m.Target); err != nil || m.ReadOnly {
				return dir, ownID, ownID, err
			}
			uid, gid = files.User(ctx, p.User, p.Group)
			return dir, uid, gid, nil
		}
		return r.config.NamedVolumes.Open(ctx, u)
	}
	who, _, err := p.user(r.config, spawn.Key)
	if err != nil {
		return nil, err
	}
	u.UID, u.GID = who.Owner()
	var shared []sup.ChildID
	u.Shared = func(names []sup.ChildID) { shared = names }
	dirs, err := r.config.NamedVolumes.Open(ctx, u)
	for _, m := range mounts {
		if err == nil {
			err = r.ownVolume(p, m.Volume, dirs[m.Volume], who, slices.Contains(shared, m.Volume))
		}
	}
	return dirs, err
}

// ownVolume lets a command use a volume, and keeps other apps out.
func (r *Runner) ownVolume(p Program, name sup.ChildID, dir string, who *account.Credentials, isShared bool) error {
	pool := r.config.pool
	if pool != nil && who != nil {
		// Without access control lists, the mode of the volume itself protects it.
		if err := pool.Share(filepath.Dir(dir), 0o1, who); err != nil && !errors.Is(err, errors.ErrUnsupported) {
			return err
		}
	}
	var err error
	switch adopts := p.adopts(pool, dir, who); {
	case adopts && !isShared:
		err = who.Adopt(dir)
	case !pool.Has(who):
	case belongsToAnApp(dir):
		if adopts {
			err = who.Inherit(dir)
		}
	case checkOwner(name, dir, who) == nil:
		err = r.inheritOnce(dir, who)
	}
	if err != nil {
		return fmt.Errorf("give volume %s to user %d: %w", name, who.UID, err)
	}
	return checkOwner(name, dir, who)
}

// inheritOnce gives an app its files in a volume of root or another user. The owner of such a volume does not show
// whether it has moved, so the first start with each copy searches it.
func (r *Runner) inheritOnce(dir string, who *account.Credentials) error {
	if uid, _ := r.inherited.Load(dir); uid == who.UID {
		return nil
	}
	if err := who.Inherit(dir); err != nil {
		return err
	}
	r.inherited.Store(dir, who.UID)
	return nil
}
