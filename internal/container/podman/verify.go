package podman

import (
	"context"
	"errors"
	"os"
	"regexp"
	"slices"

	"github.com/supnode/supnode/internal/host/diskspace"
	"github.com/supnode/supnode/internal/host/durable"
)

// Podman syncs its records but not the files of a layer, so after a power loss an image may exist
// with empty files. The inventory therefore lists only images that were known to be intact and then synced.

// damage matches what podman save says about a missing or altered file.
var damage = regexp.MustCompile(`integrity checksum failed|no such file or directory|EOF`)

// fetchIntact returns an image whose files are complete and on disk.
func (e *Engine) fetchIntact(ctx context.Context, p *pull) (Image, error) {
	for range 2 {
		verified, before := e.verifiedIDs(), e.records()
		image, err := e.fetch(ctx, p)
		if err != nil || !p.added && slices.Contains(e.verifiedIDs(), image.ID) {
			return image, err
		}
		after := e.records()
		if !after.has(image.ID) {
			e.recordsComplete.Store(false)
		}
		if !mayBeDamaged(after.layersOf(image.ID), before, verified) {
			return image, syncFileSystem(e.storage().images)
		}
		if removed, err := e.removeIfDamaged(ctx, image.ID); err != nil {
			return Image{}, err
		} else if !removed {
			return image, syncFileSystem(e.storage().images)
		}
	}
	return Image{}, errors.New("it shares a damaged layer with another image; remove that one with podman rmi")
}

// mayBeDamaged reports whether a pull may have reused a layer from before a power loss. A layer is intact if it
// was written during the pull, or already belonged to one of the verified images.
func mayBeDamaged(layers []string, before *records, verified []string) bool {
	if layers == nil || before == nil {
		return true
	}
	var intact []string
	for _, id := range verified {
		intact = append(intact, before.layersOf(id)...)
	}
	return slices.ContainsFunc(layers, func(layer string) bool {
		_, reused := before.parents[layer]
		return reused && !slices.Contains(intact, layer)
	})
}

func syncFileSystem(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	return durable.SyncFileSystem(f)
}

// removeIfDamaged reports whether an image had to be removed. It reads every file.
func (e *Engine) removeIfDamaged(ctx context.Context, id string) (bool, error) {
	err := diskspace.Watch(ctx, []string{e.storage().temp}, func(ctx context.Context) error { // it may copy a layer there
		_, err := command{args: []string{"save", "--quiet", "--output=" + os.DevNull, id}}.run(ctx)
		return err
	})
	if failed, ok := errors.AsType[*commandError](err); !ok || !damage.MatchString(failed.text) {
		return false, ctx.Err()
	}
	e.config.Log.Warn("removing a damaged image", "id", id, "error", err)
	if failed := removeImage(ctx, id); failed != nil {
		return false, errors.Join(errors.New("the stored image is damaged and cannot be removed"), failed)
	}
	return true, nil
}

func (e *Engine) verifiedIDs() (ids []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, x := range e.inventory.Images {
		ids = append(ids, x.ID)
	}
	return ids
}
