package podman

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/internal/host/durable"
	sup "github.com/supnode/supnode/supervisor"
)

const inventoryFile = "images.json"

// inventory lets a container start without a call of podman, and tells the images that this node
// has pulled from those that others have. If it is lost, images are found again but never removed.
type inventory struct {
	Images map[sup.Image]*entry `json:"verified"` // by Key; "images" had fewer fields
	Pulled map[string]*pulled   `json:"pulled"`   // by ID
}

type entry struct {
	Image
	Used time.Time `json:"used"`
	Kept bool      `json:"kept,omitempty"` // by the last collection, so the saved Used is out of date
}

type pulled struct {
	Names []string  `json:"names"` // that the node's pulls have added
	At    time.Time `json:"at"`
}

func (e *Engine) load() {
	text, err := os.ReadFile(filepath.Join(e.config.DataDir, inventoryFile))
	var saved inventory
	if err == nil {
		err = json.Unmarshal(text, &saved)
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		e.config.Log.Warn("cannot read the list of pulled images; they will not be removed", "error", err)
	}
	e.inventory = inventory{map[sup.Image]*entry{}, map[string]*pulled{}}
	for key, x := range saved.Images {
		if x != nil {
			if x.Kept {
				x.Used = time.Now()
			}
			e.inventory.Images[key] = &entry{Image: x.Image, Used: orNow(x.Used), Kept: x.Kept}
		}
	}
	for id, x := range saved.Pulled {
		if x != nil {
			e.inventory.Pulled[id] = &pulled{x.Names, orNow(x.At)}
		}
	}
}

// orNow replaces a time that an earlier release did not save, or that a wrong clock has put in the future.
func orNow(t time.Time) time.Time {
	if now := time.Now(); t.IsZero() || t.After(now) {
		return now
	}
	return t
}

// save requires e.mu.
func (e *Engine) save() {
	path := filepath.Join(e.config.DataDir, inventoryFile)
	text, _ := json.Marshal(e.inventory)                          // it holds only strings and times
	if err := durable.WriteFileUnsynced(path, text); err != nil { // starts and probes wait for e.mu
		e.config.Log.Warn("cannot save the list of pulled images", "error", err)
	}
}

// Stored returns an image that the node has pulled. Someone may have removed it since.
func (e *Engine) Stored(image sup.Image) (Image, bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	x := e.inventory.Images[Key(image)]
	if x == nil {
		return Image{}, false
	}
	x.Used = time.Now()
	return x.Image, true
}

// forget drops every entry of an image that was removed from Podman.
func (e *Engine) forget(id string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	maps.DeleteFunc(e.inventory.Images, func(_ sup.Image, x *entry) bool { return x.ID == id })
	e.save()
}

// syncInventory precedes every pull. If a power loss brought back the entry of a removed image, the files that
// the interrupted pull has left would count as verified.
func (e *Engine) syncInventory() {
	if err := durable.Sync(filepath.Join(e.config.DataDir, inventoryFile)); err != nil && !errors.Is(err, os.ErrNotExist) {
		e.config.Log.Warn("cannot sync the list of pulled images", "error", err)
	}
}

// Status is what a node knows about its images, by Key.
type Status struct {
	Stored   []sup.Image          `cbor:"1,keyasint,omitempty"`
	Pulling  []sup.Image          `cbor:"2,keyasint,omitempty"`
	Failures map[sup.Image]string `cbor:"3,keyasint,omitempty"`
}

// Status returns the current status.
func (e *Engine) Status() Status {
	e.mu.Lock()
	defer e.mu.Unlock()
	s := Status{Stored: slices.Collect(maps.Keys(e.inventory.Images)), Failures: map[sup.Image]string{}}
	for k := range e.pulls {
		s.Pulling = append(s.Pulling, k.image)
	}
	for key, f := range e.failures {
		s.Failures[key] = strings.ToValidUTF8(f.err.Error(), "?")
	}
	return s
}

// listed is an image in the output of podman images.
type listed struct {
	ID         string
	Names      []string
	Containers int
}

func listImages(ctx context.Context) (map[string]listed, error) {
	var list []listed
	out, err := run(ctx, "images", "--all", "--format=json")
	if err == nil {
		err = json.Unmarshal([]byte(out), &list)
	}
	byID := map[string]listed{}
	for _, image := range list {
		byID[image.ID] = image
	}
	return byID, err
}

// pullAndRecord pulls an image, and makes it the node's to remove unless Podman had it already.
func (e *Engine) pullAndRecord(ctx context.Context, by *pull, transport, name string, env []string) (inspection, error) {
	verified := e.verifiedIDs() // before the listing, which lacks the images that are pulled after it
	before, err := e.listNames(ctx)
	if err != nil {
		return inspection{}, err
	}
	for _, id := range verified {
		if _, exists := before[id]; !exists { // any name may lead to this image
			e.forget(id)
		}
	}
	e.syncInventory()
	id, err := e.pullWithinReserve(ctx, by, transport, name, env, before)
	if err != nil {
		return inspection{}, err
	}
	found, err := inspect(ctx, id)
	if err != nil {
		return found, err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	old, existed := before[found.ID]
	by.added = by.added || !existed
	if !existed && e.inventory.Pulled[found.ID] == nil {
		e.inventory.Pulled[found.ID] = &pulled{}
	}
	if p := e.inventory.Pulled[found.ID]; p != nil {
		p.At = time.Now()
		for _, added := range append(found.RepoTags, name) {
			if !slices.Contains(old.Names, added) && !slices.Contains(p.Names, added) {
				p.Names = append(p.Names, added)
			}
		}
		e.save()
	}
	return found, nil
}

// addLastingName gives an image a name that stays when its tag moves. Podman would otherwise prune the image
// as dangling, and no longer find it by its repository and digest.
func (e *Engine) addLastingName(ctx context.Context, repository string, image inspection) error {
	name := fmt.Sprintf("%s:supnode-%.12s", repository, image.ID)
	if slices.Contains(image.RepoTags, name) {
		return nil
	}
	e.mu.Lock()
	if p := e.inventory.Pulled[image.ID]; p != nil && !slices.Contains(p.Names, name) {
		p.Names = append(p.Names, name)
		e.save()
	}
	e.mu.Unlock()
	_, err := run(ctx, "tag", image.ID, name)
	return err
}

// Collect removes the images that this node has pulled, unless they are in keep, were needed within
// grace, or have been given a container or another name by someone else.
func (e *Engine) Collect(ctx context.Context, keep []sup.Image, grace time.Duration) error {
	_, err := e.collect(ctx, keep, grace, false)
	return err
}

// collect returns how many images it has found to remove. Unless it is urgent, it removes none during a pull,
// which may rely on their layers.
func (e *Engine) collect(ctx context.Context, keep []sup.Image, grace time.Duration, urgent bool) (int, error) {
	if _, err := e.Path(); err != nil {
		return 0, err // the storage is looked up only once
	}
	began := time.Now()
	stored, err := e.listForCollection(ctx, keep)
	if err != nil {
		return 0, err
	}
	unused := e.expire(keep, stored, began, grace, urgent)
	for _, id := range unused {
		failed := removeImage(ctx, id)
		if err = errors.Join(err, failed); failed == nil {
			e.config.Log.Info("removed unused image", "id", id)
		}
	}
	return len(unused), err
}

// listForCollection calls podman only if the node has an image to remove, because each call writes to the disk.
func (e *Engine) listForCollection(ctx context.Context, keep []sup.Image) (map[string]listed, error) {
	e.mu.Lock()
	unneeded := maps.Clone(e.inventory.Pulled)
	for _, key := range keep {
		if x := e.inventory.Images[key]; x != nil {
			delete(unneeded, x.ID)
		}
	}
	e.mu.Unlock()
	if len(unneeded) == 0 {
		return e.listNames(ctx)
	}
	return listImages(ctx)
}

func removeImage(ctx context.Context, id string) error {
	_, err := run(ctx, "untag", id) // rmi refuses an image with several names
	if err == nil {
		_, err = run(ctx, "rmi", "--no-prune", id)
	}
	return err
}

// expire updates the inventory from a listing that began at the given time, and returns the IDs of
// the images to remove.
func (e *Engine) expire(keep []sup.Image, stored map[string]listed, began time.Time, grace time.Duration, urgent bool) (unused []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	maps.DeleteFunc(e.failures, func(key sup.Image, f failure) bool {
		return !slices.Contains(keep, key) && began.Sub(f.at) > retryDelay
	})
	size, needed := len(e.inventory.Images)+len(e.inventory.Pulled), map[string]bool{}
	changed := false
	for key, x := range e.inventory.Images {
		if kept := slices.Contains(keep, key); kept != x.Kept {
			x.Kept, changed = kept, true
		}
		switch _, exists := stored[x.ID]; {
		case !exists && x.Used.Before(began):
			delete(e.inventory.Images, key)
		case x.Kept:
			x.Used, needed[x.ID] = began, true
		case began.Sub(x.Used) < grace:
			needed[x.ID] = true
		default:
			delete(e.inventory.Images, key)
		}
	}
	for id, p := range e.inventory.Pulled {
		image, exists := stored[id]
		foreign := slices.ContainsFunc(image.Names, func(name string) bool { return !slices.Contains(p.Names, name) })
		switch {
		case !exists && p.At.Before(began):
			delete(e.inventory.Pulled, id)
		case exists && !needed[id] && began.Sub(p.At) >= grace && image.Containers == 0 && !foreign && (urgent || len(e.pulls) == 0):
			unused = append(unused, id)
		}
	}
	if changed || size != len(e.inventory.Images)+len(e.inventory.Pulled) { // a restart must not begin the grace period again
		e.save()
	}
	return unused
}
