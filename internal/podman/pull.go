package podman

import (
	"archive/tar"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	sup "github.com/supnode/supnode/supervisor"
)

const (
	// maxPulls bounds the pulls that run or wait, and maxActivePulls those that run.
	maxPulls, maxActivePulls = 256, 4
	// retryDelay is the pause before a failed background pull is repeated.
	retryDelay = time.Minute
)

// Image is an image in Podman's storage.
type Image struct {
	Digest     sup.Digest     `json:"digest,omitempty"` // in its registry; of the index, if there is one
	ID         string         `json:"id"`
	StopSignal sup.StopSignal `json:"stop_signal,omitempty"`
}

// Key returns the name under which an image is stored. It omits the tag of a pinned image.
func Key(image sup.Image) sup.Image {
	switch repository, tag, digest := image.Split(); {
	case repository == "":
		return image
	case digest == "":
		return sup.Image(repository + ":" + tag)
	default:
		return sup.Image(repository + "@" + string(digest))
	}
}

type pullKey struct {
	image       sup.Image
	credentials string
}

// A pull is shared by all who need its image, and continues if they give up.
type pull struct {
	done  chan struct{}
	image Image // set, like err, before done is closed
	err   error
}

type failure struct {
	err error
	at  time.Time
}

// Check returns the reason that the node cannot run an image, as far as it is known without a pull.
func (e *Engine) Check(image sup.Image) error {
	if err := e.admit(image); err != nil {
		return err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.failures[Key(image)].err
}

// Pull returns an image. It asks the registry unless the image is pinned and stored. credentials is
// the value of a pull secret, or nil.
func (e *Engine) Pull(ctx context.Context, image sup.Image, credentials []byte) (Image, error) {
	if err := e.admit(image); err != nil {
		return Image{}, err
	}
	if stored, found := e.lookUp(Key(image)); found {
		return stored, nil
	}
	p := e.start(pullKey{Key(image), string(credentials)})
	select {
	case <-p.done:
		return p.image, p.err
	case <-ctx.Done():
		return Image{}, ctx.Err()
	}
}

// Prefetch pulls an image in the background, unless that has failed recently.
func (e *Engine) Prefetch(image sup.Image, credentials []byte) {
	e.mu.Lock()
	last := e.failures[Key(image)]
	e.mu.Unlock()
	if time.Since(last.at) >= retryDelay && e.admit(image) == nil {
		e.start(pullKey{Key(image), string(credentials)})
	}
}

func (e *Engine) start(k pullKey) *pull {
	e.mu.Lock()
	defer e.mu.Unlock()
	if p := e.pulls[k]; p != nil {
		return p
	}
	p := &pull{done: make(chan struct{}), err: e.ctx.Err()}
	if len(e.pulls) >= maxPulls {
		p.err = fmt.Errorf("this node is already pulling %d images; try again", maxPulls)
	}
	if p.err != nil {
		close(p.done)
		return p
	}
	e.pulls[k] = p
	e.work.Go(func() {
		defer close(p.done)
		ctx, cancel := context.WithTimeout(e.ctx, PullTimeout)
		defer cancel()
		if p.image, p.err = e.fetch(ctx, k); p.err != nil {
			p.err = fmt.Errorf("cannot pull %s: %w", k.image.Short(), p.err)
		}
		e.finish(k, p)
	})
	return p
}

// finish records the result of a pull.
func (e *Engine) finish(k pullKey, p *pull) {
	e.mu.Lock()
	defer e.mu.Unlock()
	delete(e.pulls, k)
	key := k.image
	if repository, _, _ := key.Split(); p.err == nil && repository != "" {
		key = sup.Image(repository + "@" + string(p.image.Digest))
	}
	switch {
	case p.err == nil:
		delete(e.failures, key)
		e.inventory.Images[key] = &entry{Image: p.image, used: time.Now()}
		e.save()
	case key.Pinned() && e.ctx.Err() == nil && e.inventory.Images[key] == nil:
		if e.failures[key].err == nil {
			e.config.Log.Warn("cannot pull image", "image", key, "error", p.err)
		}
		e.failures[key] = failure{p.err, time.Now()}
	}
}

func (e *Engine) fetch(ctx context.Context, k pullKey) (Image, error) {
	repository, _, digest := k.image.Split()
	if digest != "" {
		if found, err := inspect(ctx, string(k.image)); err == nil {
			return found.image(digest)
		}
	}
	select {
	case e.slots <- struct{}{}:
		defer func() { <-e.slots }()
	case <-ctx.Done():
		return Image{}, ctx.Err()
	}
	if repository == "" {
		return e.fetchUpload(ctx, k.image.Bundle())
	}
	env, remove, err := e.writeCredentials(repository, k.credentials)
	if err != nil {
		return Image{}, err
	}
	defer remove()
	found, err := e.pullAndRecord(ctx, "docker://", string(k.image), env)
	if err != nil {
		return Image{}, err
	}
	image, err := found.image(digest)
	if err != nil || digest != "" {
		return image, err
	}
	if image.Digest, err = resolve(ctx, repository, string(k.image), found.RepoDigests, env); err != nil {
		return Image{}, err
	}
	// This proves that other nodes get the same image, and keeps it named when the tag moves.
	same, err := e.pullAndRecord(ctx, "docker://", repository+"@"+string(image.Digest), env)
	if err == nil && same.ID != found.ID {
		err = errTagMoved
	}
	return image, err
}

var errTagMoved = errors.New("its tag changed during the pull; try again")

// resolve returns the digest that a tag has in the registry. Podman does not report it. It lists every
// digest under which it has seen the image, including that of one platform's manifest, which nodes of
// another architecture could not run. The right one has the same manifest as the tag.
func resolve(ctx context.Context, repository, tagged string, repoDigests, env []string) (sup.Digest, error) {
	var candidates []sup.Digest
	for _, name := range repoDigests {
		_, digest, _ := strings.Cut(name, "@")
		candidates = append(candidates, sup.Digest(digest))
	}
	slices.Sort(candidates)
	if candidates = slices.Compact(candidates); len(candidates) == 1 {
		return candidates[0], nil
	}
	manifest := func(name string) string {
		out, err := command{args: []string{"manifest", "inspect", name}, env: env}.run(ctx)
		if failed, ok := errors.AsType[*commandError](err); ok { // which quotes a manifest that is not an index
			return strings.ReplaceAll(failed.text, name, "")
		}
		return out
	}
	want := manifest(tagged)
	for _, d := range candidates {
		if !strings.Contains(want, string(d)) && manifest(repository+"@"+string(d)) == want {
			return d, ctx.Err()
		}
	}
	return "", errTagMoved
}

// fetchUpload loads the archive that a bundle was unpacked from.
func (e *Engine) fetchUpload(ctx context.Context, d sup.Digest) (Image, error) {
	dir, release, err := e.config.Unpack(ctx, d)
	if err != nil {
		return Image{}, err
	}
	defer release()
	transport := "docker-archive:"
	if _, err := os.Stat(filepath.Join(dir, "manifest.json")); err != nil {
		if _, err := os.Stat(filepath.Join(dir, "oci-layout")); err != nil {
			return Image{}, errors.New("the archive is not an image; create it with docker save or podman save")
		}
		transport = "oci-archive:"
	}
	f, err := os.CreateTemp(e.storage().temp, "supnode-image-")
	if err != nil {
		return Image{}, err
	}
	defer f.Close()
	archive := tar.NewWriter(reserveWriter{f})
	if err := cmp.Or(os.Remove(f.Name()), archive.AddFS(os.DirFS(dir)), archive.Close()); err != nil {
		return Image{}, err
	}
	// The file is unlinked so that a crash does not leave it behind.
	found, err := e.pullAndRecord(ctx, transport, fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), f.Fd()), nil)
	if err != nil {
		return Image{}, err
	}
	return found.image("")
}

// credentialsDir is in memory.
const credentialsDir = "/dev/shm"

// removeStale removes one kind of directory of pulls that a crash or a restart in place has interrupted.
func (e *Engine) removeStale(parent, kind string) {
	dirs, _ := filepath.Glob(filepath.Join(parent, e.prefix+kind+"*")) // an invalid pattern matches nothing
	for _, dir := range dirs {
		if err := os.RemoveAll(dir); err != nil {
			e.config.Log.Warn("cannot remove the files of an interrupted pull", "dir", dir, "error", err)
		}
	}
}

// writeCredentials returns the variables that give podman the value of a pull secret.
func (e *Engine) writeCredentials(repository, secret string) (env []string, remove func(), err error) {
	if secret = strings.TrimSpace(secret); secret == "" {
		return nil, func() {}, nil
	}
	var config struct { // without credential helpers, which are programs
		Auths map[string]json.RawMessage `json:"auths"`
	}
	if secret[0] != '{' && strings.Contains(secret, ":") {
		registry, _, _ := strings.Cut(repository, "/")
		secret = fmt.Sprintf(`{"auths": {%q: {"auth": %q}}}`, registry, base64.StdEncoding.EncodeToString([]byte(secret)))
	}
	if json.Unmarshal([]byte(secret), &config) != nil || len(config.Auths) == 0 {
		return nil, nil, errors.New(`pull_secret must hold USER:PASSWORD or a Docker config.json with "auths"`)
	}
	dir, err := os.MkdirTemp(credentialsDir, e.prefix+"auth-")
	if err != nil {
		return nil, nil, err
	}
	file, remove := filepath.Join(dir, "config.json"), func() { _ = os.RemoveAll(dir) }
	text, _ := json.Marshal(config) // it was just decoded
	if err := os.WriteFile(file, text, 0o600); err != nil {
		remove()
		return nil, nil, err
	}
	return []string{"REGISTRY_AUTH_FILE=" + file, "DOCKER_CONFIG=" + dir}, remove, nil // Podman 4's manifest inspect reads only the second
}

// inspection is the output of podman image inspect.
type inspection struct {
	ID               string
	RepoTags         []string
	RepoDigests      []string
	Os, Architecture string
	Config           struct{ StopSignal string }
}

func inspect(ctx context.Context, name string) (inspection, error) {
	var list [1]inspection
	out, err := run(ctx, "image", "inspect", name)
	if err == nil {
		err = json.Unmarshal([]byte(out), &list)
	}
	return list[0], err
}

// image rejects another platform's image, about which Podman only warns.
func (i inspection) image(d sup.Digest) (Image, error) {
	if i.Os != "linux" || i.Architecture != runtime.GOARCH {
		return Image{}, fmt.Errorf("it was built for %s/%s, but this node is linux/%s", i.Os, i.Architecture, runtime.GOARCH)
	}
	return Image{Digest: d, ID: i.ID, StopSignal: signalName(i.Config.StopSignal)}, nil
}

// signalName converts the operand of STOPSIGNAL, or returns "".
func signalName(text string) sup.StopSignal {
	const rtMin = 34
	if n, err := strconv.Atoi(text); err == nil && n >= rtMin {
		text = fmt.Sprint("RTMIN+", n-rtMin)
	} else if err == nil {
		text = unix.SignalName(syscall.Signal(n))
	}
	name, _ := sup.ParseSignal(text)
	return name
}
