// Package remote installs and upgrades supnode on hosts with the system's ssh, so that the user's
// keys, known hosts and jump hosts apply. host.sh does the work on each host.
package remote

import (
	"cmp"
	"context"
	"debug/buildinfo"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/provision"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	maxParallel = 8 // at least five, because the initial servers wait for each other
	dialTimeout = 10 * time.Second
)

// Options holds the flags of the commands that use SSH.
type Options struct {
	User     string
	Binaries []string
	DryRun   bool

	NoContainers bool // Inspect then does not try the firewall rules, which loads kernel modules

	sockets string // see ShareConnections
}

// AddFlags adds the options to a command.
func (o *Options) AddFlags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&o.User, "ssh-user", "",
		"root, or a user with sudo and no password (default: the user that set up the host, User in the SSH config, or root)")
	cmd.Flags().StringArrayVar(&o.Binaries, "binary", nil, "`file` to install instead of this program; repeat it for each architecture")
	cmd.Flags().BoolVar(&o.DryRun, "dry-run", false, "inspect the hosts and print the plan, but change nothing")
}

// Target is a host that has been inspected.
type Target struct {
	provision.Host
	Warnings []string // of Install

	plan    *provision.Plan
	options Options

	user, destination           string            // for ssh
	savedUser, savedDestination string            // from an earlier run
	machine                     string            // the output of uname -m
	inspected                   map[string][]byte // the files in /etc/supnode on which the change is based, by name
	binary                      string            // the file to install, if the host needs one
	change                      provision.Change
}

func (t *Target) login() string { return t.user + "@" + t.destination }

func (t *Target) String() string { return fmt.Sprintf("%s (%s)", t.Name, t.login()) }

// InspectUpgrade prints what Upgrade would do on each host, and changes nothing.
func (o Options) InspectUpgrade(
	ctx context.Context, out io.Writer, plan *provision.Plan, hosts []provision.Host,
) (targets []*Target, err error) {
	fmt.Fprintln(out, "Plan:")
	for _, h := range hosts {
		t := o.newTarget(plan, h)
		t.destination = cmp.Or(t.savedDestination, h.Address) // the cluster knows only the address that nodes dial
		found, err := t.logIn(ctx, "inspect_upgrade")
		if err == nil && plan.Issued(found.file("@certificate")) == nil {
			err = fmt.Errorf("%s: the host does not have this node's certificate; pass the --dir from which it was set up", t)
		}
		if err == nil {
			t.binary, err = o.binaryFor(h, t.machine)
		}
		if err != nil {
			return nil, fmt.Errorf("%w\nNo host was changed", err)
		}
		fmt.Fprintf(out, "  %s: replace %s, restart the node in place\n", t, found.first("@version"))
		targets = append(targets, t)
	}
	return targets, nil
}

// binaryFor chooses the binary for a host, given its output of uname -m.
func (o Options) binaryFor(h provision.Host, machine string) (string, error) {
	arch := cmp.Or(map[string]string{"x86_64": "amd64", "aarch64": "arm64", "i686": "386", "armv7l": "arm"}[machine], machine)
	if len(o.Binaries) == 0 {
		self, _ := os.Executable() // reading it fails below
		o.Binaries = []string{self}
	}
	for _, path := range o.Binaries {
		info, err := buildinfo.ReadFile(path)
		if err != nil {
			return "", fmt.Errorf("read the binary to install: %w", err)
		}
		if slices.Contains(info.Settings, debug.BuildSetting{Key: "GOOS", Value: "linux"}) &&
			slices.Contains(info.Settings, debug.BuildSetting{Key: "GOARCH", Value: arch}) {
			return path, nil
		}
	}
	return "",
		fmt.Errorf("%s needs a binary for linux/%s; run \"CGO_ENABLED=0 GOOS=linux GOARCH=%[2]s go build -o supnode-%[2]s ./cmd/supnode\" "+
			"and add --binary supnode-%[2]s", h.Name, arch)
}

// Assign sets the change that Install, Configure and Start carry out. It fails if no binary suits the host.
func (t *Target) Assign(c provision.Change) (err error) {
	t.Host, t.change = c.Host, c
	if c.InstallProgram {
		t.binary, err = t.options.binaryFor(t.Host, t.machine)
	}
	return err
}

// Change returns the argument of Assign.
func (t *Target) Change() provision.Change { return t.change }

// Install installs the programs that the host lacks.
func (t *Target) Install(ctx context.Context) error {
	if len(t.change.Packages) == 0 && t.binary == "" {
		return nil
	}
	found, err := t.runWithBinary(ctx, "install_programs "+strings.Join(t.change.Packages, " "))
	t.Warnings = found["@warning"]
	return err
}

func (t *Target) runWithBinary(ctx context.Context, action string) (reports, error) {
	if t.binary == "" {
		return t.run(ctx, action, nil)
	}
	data, err := os.ReadFile(t.binary)
	if err != nil {
		return nil, err
	}
	return t.run(ctx, action, map[string][]byte{"supnode": data})
}

// Configure puts the new and the changed files on the host.
func (t *Target) Configure(ctx context.Context) error {
	uploads, err := t.plan.Uploads(t.change)
	if err != nil {
		return err
	}
	files := map[string][]byte{}
	for name, data := range t.inspected {
		files["inspected/"+name] = data
	}
	for name, data := range uploads {
		files["etc/"+name] = data
	}
	if t.change.Fresh {
		_, err = t.run(ctx, fmt.Sprint("copy_files ", t.change.Containers), files)
	} else if len(uploads) > 0 {
		_, err = t.run(ctx, fmt.Sprintf("update_files %t %t", t.change.Restart, t.change.ReplaceSecretsKey), files)
	}
	if err != nil {
		return err
	}
	return t.plan.UpdateCopy(t.change)
}

// Start starts or restarts the node if that is needed, and remembers the login.
func (t *Target) Start(ctx context.Context) error {
	if t.change.Minimal && !t.change.Start { // the action would also complete an interrupted restart
		return nil
	}
	if _, err := t.run(ctx, "start", nil); err != nil {
		return err
	}
	return os.WriteFile(provision.LoginFile(t.plan.Dir, t.Name), []byte(t.login()+"\n"), 0o600)
}

// CheckPeers checks that the host reaches the other nodes.
func (t *Target) CheckPeers(ctx context.Context, all []*Target) error {
	action := "connect"
	for _, peer := range all {
		if peer != t {
			action += fmt.Sprintf(" %s/%d", peer.Address, peer.Port)
		}
	}
	_, err := t.run(ctx, action, nil)
	return err
}

// Member returns the host of a node that has not been inspected, at the login with which init has set it up.
func (o Options) Member(plan *provision.Plan, name sup.NodeName) *Target {
	t := o.newTarget(plan, provision.Host{Name: name})
	t.user, t.destination = t.savedUser, t.savedDestination
	return t
}

// BlockedError means that a host cannot reach the new address of a node.
type BlockedError struct {
	From   sup.NodeName
	To     provision.Change
	Reason string
}

func (e BlockedError) Error() string {
	return fmt.Sprintf("%s cannot connect to %s at %s: %s", e.From, e.To.Name, e.To.NodeAddr(), e.Reason)
}

// Probe returns a BlockedError unless the host reaches the addresses to which other nodes move. It changes nothing.
func (t *Target) Probe(ctx context.Context, moves []provision.Change) error {
	if t.destination == "" {
		return fmt.Errorf("%s is missing; list that host too", provision.LoginFile(t.plan.Dir, t.Name))
	}
	for _, c := range moves {
		if c.Name == t.Name {
			continue
		}
		found, err := t.run(ctx, fmt.Sprintf("probe %s/%d", c.Address, c.Port), nil)
		if err != nil {
			return err
		}
		if reason := found.first("@blocked"); reason != "" {
			return BlockedError{t.Name, c, reason}
		}
	}
	return nil
}

// CheckPorts calls CheckPeers, and checks that this machine reaches a server's API.
func (t *Target) CheckPorts(ctx context.Context, all []*Target) error {
	if err := t.CheckPeers(ctx, all); err != nil || !t.change.Server {
		return err
	}
	if err := t.dial(ctx, t.AdminPort()); err != nil {
		return fmt.Errorf("%s: %w; open TCP port %d to this machine", t.Name, err, t.AdminPort())
	}
	return nil
}

// CheckWebPorts detects a firewall in front of the ports of routes. A refusal is expected, because a
// node listens there only while it has a route.
func (t *Target) CheckWebPorts(ctx context.Context) error {
	for _, port := range []int{80, 443} {
		if err := t.dial(ctx, port); err != nil && !errors.Is(err, syscall.ECONNREFUSED) {
			return fmt.Errorf("%s: %w; open TCP ports 80 and 443 to serve HTTPS", t.Name, err)
		}
	}
	return nil
}

func (t *Target) dial(ctx context.Context, port int) error {
	conn, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp", net.JoinHostPort(t.Public(), strconv.Itoa(port)))
	if err != nil {
		return err
	}
	return conn.Close()
}

// Upgrade replaces the host's binary and calls restart. If that fails, it restores the previous
// binary, so that the node can still start after a reboot.
func (t *Target) Upgrade(ctx context.Context, restart func() error) error {
	reports, err := t.runWithBinary(ctx, "upgrade")
	if err != nil {
		return err
	}
	err = restart()
	if err == nil || reports["@current"] != nil {
		return err
	}
	if _, failed := t.run(ctx, "revert", nil); failed != nil {
		return fmt.Errorf("%w\nThe previous binary is still at /usr/bin/supnode.previous on %v", err, failed)
	}
	return fmt.Errorf("%w\nThe previous binary was restored on %s", err, t.Name)
}

// Each calls do for several targets at a time. A failure does not stop the others.
func Each(targets []*Target, do func(*Target) error) error {
	errs, slots := make([]error, len(targets)), make(chan struct{}, maxParallel)
	var running sync.WaitGroup
	for i, t := range targets {
		slots <- struct{}{}
		running.Go(func() {
			errs[i] = do(t)
			<-slots
		})
	}
	running.Wait()
	return errors.Join(errs...)
}
