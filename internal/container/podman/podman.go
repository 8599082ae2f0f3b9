package podman

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"

	sup "github.com/supnode/supnode/supervisor"
)

// Uploaded is the repository by which Config.Allows is asked about uploaded images.
const Uploaded = "uploaded"

// PullTimeout bounds a pull, including its wait for other pulls.
const PullTimeout = 30 * time.Minute

// ContainerTimeout bounds Podman's work before a container's program starts, and again after it has exited. Both wait
// for the storage while a pull unpacks a layer.
const ContainerTimeout = 5 * time.Minute

const (
	// localTimeout bounds a podman command that needs no registry.
	localTimeout = 2 * time.Minute
	// exitTimeout is how long a canceled podman command may take to release its locks.
	exitTimeout = 2 * time.Second
	// maxError bounds the text of an error from podman.
	maxError = 500
)

// ErrDisabled is returned by the methods of a nil Engine.
var ErrDisabled = errors.New("this node does not run containers; set exec.containers.images in its config file")

// Config configures an Engine.
type Config struct {
	DataDir string // absolute; it identifies the node's containers even after it was wiped
	Allows  func(repository string) bool
	// Unpack provides the tree of a bundle. It is nil if the node does not run uploaded files.
	Unpack func(context.Context, sup.Digest) (dir string, release func(), err error)
	Log    hclog.Logger
	// Needed returns the keys of the images that must stay when a pull needs room. If it is nil, all stay.
	Needed func(context.Context) ([]sup.Image, error)
	// StallPoll shortens the detection of stalled pulls in tests.
	StallPoll time.Duration
}

// Engine is one node's use of Podman, which it may share with other nodes and users.
type Engine struct {
	config Config
	prefix string // of the names of the node's containers, secrets and credentials

	storage         func() storageDirs // calls findStorage once
	storageFound    atomic.Bool        // storage no longer blocks
	recordsComplete atomic.Bool        // see records

	ctx    context.Context // canceled by Close
	cancel context.CancelFunc
	work   sync.WaitGroup
	slots  chan struct{} // semaphore for pulls
	dirty  chan struct{} // requests a sweep
	egress atomic.Value  // the result of EgressProblems

	makingRoom sync.Mutex // serializes makeRoom, and guards madeRoom
	madeRoom   time.Time  // when it last removed an image

	mu        sync.Mutex // guards the fields below, and orders work.Go before Close
	inventory inventory
	pulls     map[pullKey]*pull
	failures  map[sup.Image]failure // of the last pull, by key
}

// New returns an Engine. It does not run podman.
func New(c Config) *Engine {
	sum := sha256.Sum256([]byte(c.DataDir))
	c.StallPoll = cmp.Or(c.StallPoll, stallPoll)
	e := &Engine{
		config: c, prefix: fmt.Sprintf("supnode-%x-", sum[:6]), slots: make(chan struct{}, maxActivePulls), dirty: make(chan struct{}, 1),
		pulls: map[pullKey]*pull{}, failures: map[sup.Image]failure{},
	}
	e.ctx, e.cancel = context.WithCancel(context.Background())
	e.load()
	e.storage = sync.OnceValue(e.findStorage)
	e.removeStale(credentialsDir, "auth-")
	e.RequestSweep()
	return e
}

// Close cancels all pulls and waits for them. e may be nil.
func (e *Engine) Close() {
	if e == nil {
		return
	}
	e.mu.Lock()
	e.cancel()
	e.mu.Unlock()
	e.work.Wait()
}

// Path returns the podman program, or explains why the node cannot run containers.
func (e *Engine) Path() (string, error) {
	if e == nil {
		return "", ErrDisabled
	}
	path, err := exec.LookPath("podman")
	switch {
	case err != nil:
		return "", errors.New("podman is not in PATH on this node; install podman, crun and catatonit")
	case os.Geteuid() != 0:
		return "", errors.New("containers need a node that runs as root; see docs/guides/containers.md")
	}
	return path, nil
}

// admit returns an error unless the node may run an image.
func (e *Engine) admit(image sup.Image) error {
	if _, err := e.Path(); err != nil {
		return err
	}
	repository, _, _ := image.Split()
	switch uploaded := image.Bundle() != ""; {
	case uploaded && (e.config.Unpack == nil || !e.config.Allows(Uploaded)):
		return fmt.Errorf("this node does not run uploaded images; set exec.uploads and add %q to exec.containers.images", Uploaded)
	case uploaded:
	case repository == "":
		return fmt.Errorf("%.100q is not an image reference", string(image))
	case !e.config.Allows(repository):
		return fmt.Errorf("image %s is not allowed on this node; add it or a glob that matches it to exec.containers.images", repository)
	}
	return nil
}

// Environ returns podman's own environment: this process's, without the variables that would make
// podman talk to systemd or to a remote service.
func Environ() []string {
	return slices.DeleteFunc(os.Environ(), func(entry string) bool {
		return slices.ContainsFunc([]string{"SUPNODE_", "NOTIFY_SOCKET=", "WATCHDOG_", "LISTEN_", "INVOCATION_ID=", "CONTAINER_"},
			func(prefix string) bool { return strings.HasPrefix(entry, prefix) })
	})
}

// local prevents a configuration from handing containers to a service, where they could not be fenced.
const local = "--remote=false"

// command is one call of podman.
type command struct {
	args    []string
	env     []string // additional variables
	stdin   string
	started func(pid int) // may be nil
	limited *atomic.Bool  // if not nil, set when a registry answers 429
}

// run runs a podman command that needs no registry, and returns its output.
func run(ctx context.Context, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, localTimeout)
	defer cancel()
	return command{args: args}.run(ctx)
}

func (c command) run(ctx context.Context) (string, error) {
	var stdout bytes.Buffer
	stderr := errorOutput{limited: c.limited}
	cmd := exec.CommandContext(ctx, "podman", append([]string{local}, c.args...)...)
	cmd.Env, cmd.Stdin, cmd.Stderr = append(Environ(), c.env...), strings.NewReader(c.stdin), &stderr
	cmd.Cancel, cmd.WaitDelay = func() error { return cmd.Process.Signal(syscall.SIGTERM) }, exitTimeout
	cmd.Stdout = &stdout
	err := cmd.Start()
	if err == nil {
		if c.started != nil {
			c.started(cmd.Process.Pid)
		}
		err = cmd.Wait()
	}
	out := strings.TrimSpace(stdout.String())
	switch {
	case err == nil:
		return out, nil
	case ctx.Err() != nil:
		return out, fmt.Errorf("podman %s: %w", c.args[0], ctx.Err()) // a pull may have printed its ID
	}
	text := "\n" + stderr.String()
	if i := strings.Index(text, "\nError: "); i >= 0 { // after warnings about retries
		text = text[i+len("\nError: "):]
	}
	return "", &commandError{cmp.Or(strings.Join(strings.Fields(text), " "), err.Error())}
}

// commandError holds podman's whole error message.
type commandError struct{ text string }

func (e *commandError) Error() string { return fmt.Sprintf("%.*s", maxError, e.text) }
