package podman

import (
	"archive/tar"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
)

// fetchUpload loads the archive that a bundle was unpacked from.
func (e *Engine) fetchUpload(ctx context.Context, p *pull) (Image, error) {
	dir, release, err := e.config.Unpack(ctx, p.key.image.Bundle())
	if err != nil {
		return Image{}, err
	}
	defer release()
	transport := "docker-archive:"
	var index []byte
	if _, err := os.Stat(filepath.Join(dir, "manifest.json")); err != nil {
		if index, err = readIndex(dir); err != nil {
			return Image{}, err
		}
		transport = "oci-archive:"
	}
	f, err := os.CreateTemp(e.storage().temp, e.prefix+"pull-") // see removeStale
	if err != nil {
		return Image{}, err
	}
	defer os.Remove(f.Name())
	defer f.Close()
	archive := tar.NewWriter(reserveWriter{f})
	if err = archive.AddFS(os.DirFS(dir)); err == nil && index != nil { // the later entry wins
		if err = archive.WriteHeader(&tar.Header{Name: "index.json", Mode: 0o644, Size: int64(len(index))}); err == nil {
			_, err = archive.Write(index)
		}
	}
	if err := cmp.Or(err, archive.Close()); err != nil {
		return Image{}, err
	}
	found, err := e.pullAndRecord(ctx, p, transport, f.Name(), nil)
	if err != nil {
		return Image{}, err
	}
	return e.describe(found, "")
}

// readIndex returns the index of an OCI layout with one entry and no name. Podman refuses an index
// that lists an image once for each of its tags, and names that are only a tag.
func readIndex(dir string) ([]byte, error) {
	type descriptor struct {
		MediaType string `json:"mediaType,omitempty"`
		Digest    string `json:"digest"`
		Size      int64  `json:"size"`
	}
	var index struct {
		SchemaVersion int          `json:"schemaVersion"`
		Manifests     []descriptor `json:"manifests"`
	}
	f, err := os.Open(filepath.Join(dir, "index.json"))
	if err == nil {
		defer f.Close()
		err = json.NewDecoder(io.LimitReader(f, maxIndex)).Decode(&index)
	}
	switch index.Manifests = slices.Compact(index.Manifests); {
	case err != nil || len(index.Manifests) == 0:
		return nil, errors.New("the archive is not an image; create it with docker save or podman save")
	case len(index.Manifests) > 1:
		return nil, errors.New("the archive holds several images; save only one")
	}
	return json.Marshal(index)
}

// maxIndex bounds the index of an OCI layout.
const maxIndex = 1 << 20
