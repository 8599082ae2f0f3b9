package dev

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/supnode/supnode/cli/internal/eventline"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/host/localpeer"
	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

// Options configures Run.
type Options struct {
	Nodes    int    // 1, 3 or 5
	Dir      string // empty: a fresh temporary directory, removed at the end
	BasePort int    // node ports from BasePort+1, admin ports from BasePort+1001
	Chaos    bool   // kill, pause and cut off a node every few seconds; not with one node

	// Application means that the executable has code of its own, which replaces the demo.
	Application bool

	// Deploy, if set, replaces the demo too. It is called once the nodes are ready, with their addresses, their
	// token, if any, and the flag that suggested commands need. If it fails, the cluster stops.
	Deploy func(ctx context.Context, addrs []string, token, addrFlag string) error
	// Tags holds the tags of nodes by their names, n1 and so on.
	Tags map[string]map[string]string
	// Containers lets the nodes run any image, with any volume.
	Containers bool
	// AlwaysShowAddr means that commands without --addr would reach another cluster.
	AlwaysShowAddr bool

	calm       time.Duration // between the steps of chaos; 0 = calmFor
	needsToken bool          // the kernel does not name the users of connections

	Executable string   // the supnode program
	Env        []string // additional environment for the nodes
	Command    string   // the command name to show in hints
	Out        io.Writer
}

// Timeouts of Run.
const (
	readyWithin  = time.Minute
	restartAfter = 3 * time.Second // long enough to see the others take over
)

// cluster is the running cluster. Everything in it belongs to the goroutine of Run.
type cluster struct {
	Options
	members   []member
	processes map[string]*process // the last one of each member
	launcher  *launcher
	exits     chan *process
	events    chan sup.Event
	chaos     *chaos // nil = none
	lines     *eventline.Writer
	token     string    // empty unless needsToken
	fresh     bool      // the directory is temporary
	parent    int       // the process that started this one
	began     time.Time // start time; older events are not printed
}

// Run runs a cluster until ctx is done, then stops it and removes its temporary files.
func Run(ctx context.Context, o Options) (err error) {
	o.calm = cmp.Or(o.calm, calmFor)
	o.needsToken = o.needsToken || !localpeer.Supported()
	c := &cluster{Options: o, processes: map[string]*process{}, exits: make(chan *process), events: make(chan sup.Event),
		lines: eventline.New(o.Out), parent: os.Getppid()}
	cleanup, err := c.prepare()
	defer func() { err = errors.Join(err, cleanup()) }()
	if err != nil {
		return err
	}
	c.launcher = newLauncher(o.Executable, c.nodeEnv())
	defer c.launcher.close()
	defer c.stop()
	c.began = time.Now()
	for _, m := range c.members {
		if err := c.launch(m); err != nil {
			return err
		}
	}
	if err := c.awaitReady(ctx); err != nil {
		return orInterrupted(ctx, err)
	}
	return orInterrupted(ctx, c.run(ctx))
}

// orInterrupted drops errors caused by the user's interrupt.
func orInterrupted(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// prepare creates the directory and config files, and returns a cleanup function.
func (c *cluster) prepare() (cleanup func() error, err error) {
	cleanup = func() error { return nil }
	if c.Dir == "" {
		c.fresh = true
		if c.Dir, err = os.MkdirTemp("", "supnode-dev-"); err != nil {
			return cleanup, fmt.Errorf("create data directory: %w", err)
		}
		cleanup = func() error { return removeAll(c.Dir) }
	} else {
		if c.Dir, err = filepath.Abs(c.Dir); err != nil {
			return cleanup, fmt.Errorf("find data directory: %w", err)
		}
		if err := os.MkdirAll(c.Dir, 0o700); err != nil {
			return cleanup, fmt.Errorf("create data directory: %w", err)
		}
	}
	release, err := lockDir(c.Dir)
	if err != nil {
		return cleanup, err
	}
	remove := cleanup
	cleanup = func() error { return errors.Join(remove(), release()) }
	c.members = members(c.Nodes, c.BasePort, c.Dir)
	if err := portsFree(c.members); err != nil {
		return cleanup, err
	}
	if c.Chaos {
		x, err := newChaos(c)
		if err != nil {
			return cleanup, err
		}
		c.chaos = x
		before := cleanup
		cleanup = func() error {
			c.chaos.close()
			return before()
		}
	}
	if c.needsToken {
		if err := c.makeCredentials(); err != nil {
			return cleanup, fmt.Errorf("create a token and certificates: %w", err)
		}
	}
	for _, m := range c.members {
		if err := c.writeConfig(m); err != nil {
			return cleanup, fmt.Errorf("write a config file: %w", err)
		}
	}
	return cleanup, nil
}

// found returns the address at which from dials to.
func (c *cluster) found(from, to member) string {
	if c.chaos != nil {
		return c.chaos.proxies.addr(from.name, to.name)
	}
	return to.port
}

// lockDir prevents a second cluster from overwriting the config files of a running one.
func lockDir(dir string) (release func() error, err error) {
	d, err := os.Open(dir)
	if err != nil {
		return nil, fmt.Errorf("open data directory: %w", err)
	}
	if err := unix.Flock(int(d.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		d.Close()
		if errors.Is(err, unix.EWOULDBLOCK) {
			return nil, fmt.Errorf("another supnode dev is running in %s: stop it, or choose another --dir", dir)
		}
		return nil, fmt.Errorf("lock data directory: %w", err)
	}
	return d.Close, nil
}

// removeAll removes a directory that exiting processes may still be writing to.
func removeAll(dir string) error {
	var err error
	for range 20 {
		if err = os.RemoveAll(dir); err == nil {
			return nil
		}
		time.Sleep(50 * time.Millisecond)
	}
	return fmt.Errorf("remove the data: %w", err)
}

// launch starts a member's process and reports its exit.
func (c *cluster) launch(m member) error {
	p, err := c.launcher.start(m)
	if err != nil {
		return err
	}
	c.processes[m.name] = p
	go func() {
		<-p.done
		c.exits <- p // received by Run or stop
	}()
	return nil
}

// stop stops all processes and waits for them to exit.
func (c *cluster) stop() {
	var ps []*process
	for _, p := range c.processes {
		ps = append(ps, p)
	}
	taken := make(chan struct{})
	go func() {
		defer close(taken)
		for n := len(c.processes); n > 0; n-- {
			<-c.exits
		}
	}()
	stopAll(ps)
	<-taken
}

// awaitReady waits until every node is ready.
func (c *cluster) awaitReady(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readyWithin)
	defer cancel()
	for _, m := range c.members {
		cl, err := httpclient.New([]string{m.url()}, c.token)
		if err != nil {
			return err
		}
		defer cl.Close()
		for {
			err := cl.Get(ctx, &struct{}{}, nil, "readyz")
			if err == nil {
				break
			}
			select {
			case p := <-c.exits:
				delete(c.processes, p.member.name)
				return fmt.Errorf("%s %s while starting; last log lines:\n%s", p.member.name, p.ended, tail(p.member.log))
			case <-ctx.Done():
				return fmt.Errorf("%s is not ready after %s: %w; last log lines:\n%s", m.name, readyWithin, err, tail(m.log))
			case <-time.After(lookEvery):
			}
		}
	}
	return nil
}

// tailLines is how much of a log is shown.
const tailLines = 10

func tail(file string) string {
	b, err := os.ReadFile(file)
	if err != nil {
		return err.Error()
	}
	lines := strings.Split(strings.TrimSpace(string(b)), "\n")
	return "  " + strings.Join(lines[max(0, len(lines)-tailLines):], "\n  ")
}

// run starts the demo, prints events and restarts nodes that exit.
func (c *cluster) run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	var nodes []*httpclient.Client
	var urls []string
	for _, m := range c.members {
		cl, err := httpclient.New([]string{m.url()}, c.token)
		if err != nil {
			cancel()
			return err
		}
		nodes, urls = append(nodes, cl), append(urls, m.url())
	}
	typed, err := api.New(api.Config{Addrs: urls, Token: c.token, RetryFor: -1})
	if err != nil {
		cancel()
		return err
	}
	all := httpclient.Of(typed)
	following := make(chan struct{})
	defer func() {
		cancel()
		<-following
		for _, cl := range append(nodes, all) {
			cl.Close()
		}
	}()
	since, err := before(ctx, all, c.began)
	if err == nil {
		err = c.startDemo(ctx, typed)
	}
	if err == nil {
		err = c.welcome(ctx, typed, urls)
	}
	if err != nil {
		close(following)
		return err
	}
	go func() {
		defer close(following)
		follow(ctx, nodes, since, c.events)
	}()
	return c.supervise(ctx, all)
}

// supervise prints events and brings dead nodes back until ctx ends.
func (c *cluster) supervise(ctx context.Context, all *httpclient.Client) error {
	again := make(chan member, len(c.members))
	orphan := time.NewTicker(time.Second)
	defer orphan.Stop()
	var fault <-chan time.Time
	if c.chaos != nil {
		fault = c.chaos.next.C
		c.chaos.begin(ctx, all)
	}
	for {
		select {
		case <-ctx.Done():
			fmt.Fprintf(c.Out, "\nstopping the cluster\n")
			return nil
		case e := <-c.events:
			if c.chaos != nil {
				c.chaos.observe(e)
			}
			if err := c.lines.Write(e); err != nil {
				return err
			}
		case <-fault:
			c.chaos.turn()
		case p := <-c.exits:
			delete(c.processes, p.member.name)
			c.note("%s (pid %d) %s; restarting in %s", p.member.name, p.pid(), p.ended, restartAfter)
			time.AfterFunc(restartAfter, func() { again <- p.member })
		case m := <-again:
			if err := c.launch(m); err != nil {
				return err
			}
			c.note("%s restarted, pid %d", m.name, c.processes[m.name].pid())
		case <-orphan.C:
			// go run does not forward SIGTERM, so stop when it exits.
			if UnderGoRun(c.Executable) && os.Getppid() != c.parent {
				return nil
			}
		}
	}
}

func (c *cluster) note(format string, args ...any) {
	fmt.Fprintf(c.Out, "%s  -- %s\n", time.Now().UTC().Format("15:04:05.000"), fmt.Sprintf(format, args...))
}

// goRun matches the path of a temporary executable built by go run.
var goRun = regexp.MustCompile(`/go-build\d+/b\d+/exe/`)

// UnderGoRun reports whether a program was built by go run.
func UnderGoRun(executable string) bool { return goRun.MatchString(executable) }
