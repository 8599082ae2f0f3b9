package podman

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"slices"
	"strings"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// Podman does not report the digest that a tag has in the registry. It lists every digest under which it has seen
// the image: one for each rebuild that has changed only an attestation, and that of one platform's manifest, which
// nodes of another architecture could not run.

var errTagMoved = errors.New("its tag changed during the pull; try again")

// resolve returns the digest of the tag that p has just pulled.
func (e *Engine) resolve(ctx context.Context, p *pull, found inspection, env []string) (sup.Digest, error) {
	var candidates []sup.Digest
	for _, name := range found.RepoDigests {
		_, digest, _ := strings.Cut(name, "@")
		candidates = append(candidates, sup.Digest(digest))
	}
	slices.Sort(candidates)
	candidates = slices.Compact(candidates)
	if written := e.writtenSince(p.began, found.ID, candidates); len(written) > 0 {
		candidates = written
	}
	if len(candidates) == 1 {
		return candidates[0], nil
	}
	return e.resolveInRegistry(ctx, p, found.ID, candidates, env)
}

// writtenSince returns those of an image's digests whose manifests Podman has stored since a time, as each pull
// does again. It leaves out the manifests that another one lists. Registries count every request for a manifest.
func (e *Engine) writtenSince(began time.Time, id string, digests []sup.Digest) (written []sup.Digest) {
	var texts strings.Builder
	for _, d := range digests {
		if info, err := os.Stat(e.manifestFile(id, d)); err == nil && !info.ModTime().Before(began) {
			text, _ := os.ReadFile(e.manifestFile(id, d)) // without it, more candidates remain
			texts.Write(text)
			written = append(written, d)
		}
	}
	return slices.DeleteFunc(written, func(d sup.Digest) bool { return strings.Contains(texts.String(), string(d)) })
}

// resolveInRegistry returns the candidate that has the same manifest as the tag.
func (e *Engine) resolveInRegistry(ctx context.Context, p *pull, id string, candidates []sup.Digest, env []string) (sup.Digest, error) {
	repository, _, _ := p.key.image.Split()
	manifest := func(name string) string {
		out, err := e.runPull(ctx, command{args: []string{"manifest", "inspect", name}, env: env}, &p.joined)
		if failed, ok := errors.AsType[*commandError](err); ok { // which quotes a manifest that is not an index
			return strings.ReplaceAll(failed.text, name, "")
		}
		return out
	}
	want := manifest(string(p.key.image))
	candidates = slices.DeleteFunc(candidates, func(d sup.Digest) bool { return strings.Contains(want, string(d)) })
	if len(candidates) == 1 { // the tag is an index that lists all the others
		return candidates[0], nil
	}
	for _, d := range candidates {
		if name := repository + "@" + string(d); manifest(name) == want {
			// Two errors can be equal too, so only a pull proves that other nodes get the same image.
			same, err := e.pullAndRecord(ctx, p, "docker://", name, env)
			if err == nil && same.ID != id {
				err = errTagMoved
			}
			return d, err
		}
	}
	return "", errTagMoved
}

// StandsFor reports whether a pinned image can be used in place of current, which Pull has returned for its tag. That
// is so if the two differ only in attestations, which every build with BuildKit renews, and if the registry still
// has the pinned one. In case of doubt, it returns false.
func (e *Engine) StandsFor(ctx context.Context, pinned sup.Image, current Image, credentials []byte) bool {
	repository, _, digest := pinned.Split()
	if stored, found := e.Stored(pinned); found && stored.ID != current.ID {
		return false
	}
	text, err := os.ReadFile(e.manifestFile(current.ID, current.Digest))
	if err != nil {
		return false
	}
	wanted := platformManifests(text)
	if len(wanted) == 0 { // it is no index
		wanted = []sup.Digest{current.Digest}
	}
	if slices.Equal(wanted, []sup.Digest{digest}) { // the index keeps the pinned manifest in the registry
		return true
	}
	env, remove, err := e.writeCredentials(repository, string(credentials))
	if err != nil {
		return false
	}
	defer remove()
	ctx, cancel := context.WithTimeout(ctx, localTimeout)
	defer cancel()
	index, err := command{args: []string{"manifest", "inspect", string(Key(pinned))}, env: env}.run(ctx)
	return err == nil && slices.Equal(platformManifests([]byte(index)), wanted)
}

// platformManifests returns the sorted entries of an index that some platform can run.
func platformManifests(text []byte) (digests []sup.Digest) {
	var index struct {
		Manifests []struct {
			Digest   sup.Digest
			Platform struct{ OS string }
		}
	}
	if json.Unmarshal(text, &index) != nil {
		return nil
	}
	for _, m := range index.Manifests {
		if m.Platform.OS != "unknown" { // which marks an attestation
			digests = append(digests, m.Digest)
		}
	}
	slices.Sort(digests)
	return digests
}
