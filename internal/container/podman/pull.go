package podman

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/internal/host/diskspace"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// maxPulls bounds the pulls that run or wait, and maxActivePulls those that run.
	maxPulls, maxActivePulls = 256, 4
	// A failed pull is repeated after retryDelay, which doubles up to maxRetryDelay. A child that cannot start
	// without the image waits at most maxStartDelay, which still stays within Docker Hub's 100 pulls in six hours.
	retryDelay, maxStartDelay, maxRetryDelay = time.Minute, 10 * time.Minute, time.Hour
)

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
	key    pullKey
	began  time.Time
	joined atomic.Bool // by another request; see restartPolls
	done   chan struct{}
	added  bool  // Podman did not have the image
	image  Image // set, like err, before done is closed
	err    error
}

type failure struct {
	err         error
	at          time.Time
	delay       time.Duration // before the next attempt
	credentials string
	room        int64 // the most free space with which the image did not fit
}

// next returns the record of a pull that has failed after f, which may be zero. An attempt before its time does
// not lengthen the delay, or a child's restarts during a short outage of the registry would raise it to an hour.
func (f failure) next(err error, credentials string, now time.Time) failure {
	switch {
	case credentials != f.credentials:
		f.delay = 0
	case now.Sub(f.at) >= f.delay:
		f.delay *= 2
	}
	return failure{err, now, min(max(f.delay, retryDelay), maxRetryDelay), credentials, f.room}
}

// defers reports whether a pull that waits at most limit is not due yet. New credentials are tried at once.
func (f failure) defers(credentials string, limit time.Duration, now time.Time) bool {
	return credentials == f.credentials && now.Sub(f.at) < min(f.delay, limit)
}

// isCostly reports whether a repetition would download the image in vain, or keep a registry's limit used up.
func (f failure) isCostly() bool {
	return errors.Is(f.err, diskspace.ErrNoSpace) || errors.Is(f.err, errRateLimited)
}

// hasGainedRoom reports whether a pull has failed for lack of space, and the disk has since gained an eighth.
// Measuring from the best attempt keeps a disk whose usage swings from causing a download at every swing.
func (e *Engine) hasGainedRoom(f failure) bool {
	return errors.Is(f.err, diskspace.ErrNoSpace) && e.room() > f.room+f.room/8
}

// Check returns the reason that the node cannot run an image, as far as it is known without a pull.
func (e *Engine) Check(image sup.Image) error {
	if err := e.admit(image); err != nil {
		return err
	}
	e.mu.Lock()
	last := e.failures[Key(image)]
	e.mu.Unlock()
	if e.hasGainedRoom(last) {
		return nil
	}
	return last.err
}

// Pull returns an image. It asks the registry unless the image is pinned and stored. credentials is
// the value of a pull secret, or nil.
func (e *Engine) Pull(ctx context.Context, image sup.Image, credentials []byte) (Image, error) {
	if err := e.admit(image); err != nil {
		return Image{}, err
	}
	if stored, found := e.Stored(image); found {
		if e.exists(ctx, stored.ID) {
			return stored, nil
		}
		e.forget(stored.ID)
	}
	p := e.start(pullKey{Key(image), string(credentials)}, true)
	select {
	case <-p.done:
		return p.image, p.err
	case <-ctx.Done():
		return Image{}, ctx.Err()
	}
}

// PullForStart is Pull for the start of a child, which may be repeated without end. It does not repeat a
// costly failure early.
func (e *Engine) PullForStart(ctx context.Context, image sup.Image, credentials []byte) (Image, error) {
	e.mu.Lock()
	last := e.failures[Key(image)]
	e.mu.Unlock()
	if last.isCostly() && last.defers(string(credentials), maxStartDelay, time.Now()) && !e.hasGainedRoom(last) {
		return Image{}, last.err
	}
	return e.Pull(ctx, image, credentials)
}

// exists reports whether Podman has an image, if possible without waiting for its lock.
func (e *Engine) exists(ctx context.Context, id string) bool {
	if e.storageFound.Load() { // podman info waits for the lock of every container on the host
		if _, err := os.Stat(e.configFile(id)); err == nil {
			return true
		}
	}
	_, err := run(ctx, "image", "exists", id)
	_, missing := errors.AsType[*commandError](err)
	return !missing
}

// Prefetch pulls an image in the background, unless it is stored or its pull has failed recently.
func (e *Engine) Prefetch(image sup.Image, credentials []byte) {
	e.mu.Lock()
	last, stored := e.failures[Key(image)], e.inventory.Images[Key(image)] != nil
	e.mu.Unlock()
	isDue := !last.defers(string(credentials), maxRetryDelay, time.Now()) || e.hasGainedRoom(last)
	if !stored && isDue && e.admit(image) == nil {
		e.start(pullKey{Key(image), string(credentials)}, false)
	}
}

func (e *Engine) start(k pullKey, awaited bool) *pull {
	e.mu.Lock()
	defer e.mu.Unlock()
	if p := e.pulls[k]; p != nil {
		p.joined.CompareAndSwap(false, awaited)
		return p
	}
	p := &pull{key: k, began: time.Now(), done: make(chan struct{}), err: e.ctx.Err()}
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
		p.image, p.err = e.fetchIntact(ctx, p)
		if errors.Is(p.err, diskspace.ErrNoSpace) && e.makeRoom(ctx, p) {
			p.image, p.err = e.fetchIntact(ctx, p)
		}
		if _, failed := errors.AsType[*commandError](p.err); failed && LacksCredentials([]byte(k.credentials)) {
			p.err = fmt.Errorf("pull_secret %s: %w", NoCredentials, p.err)
		}
		if p.err != nil {
			p.err = fmt.Errorf("cannot pull %s: %w", k.image.Short(), p.err)
		}
		e.finish(k, p)
	})
	return p
}

// finish records the result of a pull.
func (e *Engine) finish(k pullKey, p *pull) {
	var room int64
	if errors.Is(p.err, diskspace.ErrNoSpace) {
		room = e.room()
	}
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
		e.inventory.Images[key] = &entry{Image: p.image, Used: time.Now()}
		e.save()
	case key.Pinned() && e.ctx.Err() == nil && e.inventory.Images[key] == nil:
		if e.failures[key].err == nil {
			e.config.Log.Warn("cannot pull image", "image", key, "error", p.err)
		}
		f := e.failures[key].next(p.err, k.credentials, time.Now())
		f.room = max(f.room, room)
		e.failures[key] = f
	}
}

func (e *Engine) fetch(ctx context.Context, p *pull) (Image, error) {
	k := p.key
	repository, _, digest := k.image.Split()
	if digest != "" && !e.records().lacks(digest) {
		if found, err := inspect(ctx, string(k.image)); err == nil {
			return e.describe(found, digest)
		}
	}
	select {
	case e.slots <- struct{}{}:
		defer func() { <-e.slots }()
	case <-ctx.Done():
		return Image{}, ctx.Err()
	}
	if repository == "" {
		return e.fetchUpload(ctx, p)
	}
	env, remove, err := e.writeCredentials(repository, k.credentials)
	if err != nil {
		return Image{}, err
	}
	defer remove()
	found, err := e.pullAndRecord(ctx, p, "docker://", string(k.image), env)
	if err != nil {
		return Image{}, err
	}
	image, err := e.describe(found, digest)
	if err != nil || digest != "" {
		return image, err
	}
	if image.Digest, err = e.resolve(ctx, p, found, env); err != nil {
		return Image{}, err
	}
	return image, e.addLastingName(ctx, repository, found)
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

// NoCredentials describes a pull secret for which LacksCredentials is true.
const NoCredentials = "is a config.json without credentials, as Docker writes it if credsStore or credHelpers is set; " +
	"put USER:PASSWORD into the secret instead"

// LacksCredentials reports whether a pull secret is a Docker config.json in which no entry has credentials. Public
// images can still be pulled with it.
func LacksCredentials(secret []byte) bool {
	var config struct {
		Auths map[string]struct{ Auth, IdentityToken string }
	}
	if json.Unmarshal(secret, &config) != nil {
		return false
	}
	for _, entry := range config.Auths {
		if entry.Auth != "" || entry.IdentityToken != "" {
			return false
		}
	}
	return true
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
	if json.Unmarshal([]byte(secret), &config) != nil {
		return nil, nil, errors.New(`pull_secret must hold USER:PASSWORD or a Docker config.json with "auths"`)
	} else if len(config.Auths) == 0 {
		return nil, nil, errors.New("pull_secret " + NoCredentials)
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
