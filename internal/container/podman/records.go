package podman

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// records is a snapshot of the files in which Podman lists its images and layers. Podman replaces them atomically,
// so reading them takes neither a process nor a lock. They are only a shortcut: a nil *records knows nothing, and
// Podman is then asked instead.
type records struct {
	images  map[string]imageRecord // by ID
	parents map[string]string      // of every layer, by ID; "" for a base layer
}

type imageRecord struct {
	ID      string
	Names   []string
	Layer   string // the top one
	Digest  sup.Digest
	Digests map[string]sup.Digest `json:"big-data-digests"` // they include those of its manifests
}

// readRecords returns nil if a file is unreadable.
func readRecords(dirs storageDirs) *records {
	var images []imageRecord
	var layers []struct{ ID, Parent string }
	if !readList(filepath.Join(dirs.records, "images.json"), &images) || !readList(filepath.Join(dirs.layers, "layers.json"), &layers) {
		return nil
	}
	r := &records{map[string]imageRecord{}, map[string]string{}}
	for _, image := range images {
		r.images[image.ID] = image
	}
	for _, layer := range layers {
		r.parents[layer.ID] = layer.Parent
	}
	return r
}

// readList reports whether it succeeded. An empty storage has no files yet.
func readList(path string, list any) bool {
	text, err := os.ReadFile(path)
	if err != nil {
		return errors.Is(err, os.ErrNotExist)
	}
	return json.Unmarshal(text, list) == nil
}

// records returns nil once Podman has shown an image that the files omit, as it does with an additional store.
func (e *Engine) records() *records {
	dirs := e.storage()
	if !e.recordsComplete.Load() {
		return nil
	}
	return readRecords(dirs)
}

// listNames is listImages without the numbers of containers.
func (e *Engine) listNames(ctx context.Context) (map[string]listed, error) {
	r := e.records()
	if r == nil {
		return listImages(ctx)
	}
	byID := map[string]listed{}
	for id, image := range r.images {
		byID[id] = listed{ID: id, Names: image.Names}
	}
	return byID, nil
}

func (r *records) has(id string) bool { return r != nil && r.images[id].ID != "" }

// lacks reports whether it is certain that no image has a digest.
func (r *records) lacks(d sup.Digest) bool {
	if r == nil {
		return false
	}
	for _, image := range r.images {
		if image.Digest == d || slices.Contains(slices.Collect(maps.Values(image.Digests)), d) {
			return false
		}
	}
	return true
}

// layersOf returns all layers of an image, or nil if some are unknown.
func (r *records) layersOf(id string) (layers []string) {
	if r == nil {
		return nil
	}
	for layer := r.images[id].Layer; layer != ""; layer = r.parents[layer] {
		if _, known := r.parents[layer]; !known || slices.Contains(layers, layer) {
			return nil
		}
		layers = append(layers, layer)
	}
	return layers
}
