// Package remote installs and upgrades supnode on hosts with the system's ssh, so that the user's
// keys, known hosts and jump hosts apply. host.sh does the work on each host.
package remote

import (
	"cmp"
	"context"
	"debug/buildinfo"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/provision"
	"github.com/supnode/supnode/cli/internal/session"
)

const (
	maxParallel = 8 // at least five, because the initial servers wait for each other
	dialTimeout = 10 * time.Second
	loginSuffix = ".ssh" // of the file beside a node's directory that remembers USER@HOST
)

// Options holds the flags of the commands that use SSH.
type Options struct {
	User     string
	Binaries []string
	DryRun   bool
}

// AddFlags adds the options to a command.
func (o *Options) AddFlags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&o.User, "ssh-user", "", "root, or a user with sudo and no password (default: the user that set up the host, or root)")
	cmd.Flags().StringArrayVar(&o.Binaries, "binary", nil, "`file` to install instead of this program; repeat it for each architecture")
	cmd.Flags().BoolVar(&o.DryRun, "dry-run", false, "inspect the hosts and print the plan, but change nothing")
}

// Target is a host that has been inspected.
type Target struct {
	provision.Host
	dir, login string
	containers bool
	binary     string // the file to install, if the host needs one
}

func (t *Target) String() string { return fmt.Sprintf("%s (%s)", t.Name, t.login) }

// Inspect prints what Setup or Upgrade would do on each host, and changes nothing. It takes one host
// at a time, because ssh may ask about each host's key.
func (o Options) Inspect(ctx context.Context, std session.IO, plan *provision.Plan, hosts []provision.Host, upgrade bool) (targets []*Target, err error) {
	fmt.Fprintln(std.Out, "Plan:")
	for _, h := range hosts {
		t := &Target{Host: h, dir: filepath.Join(plan.Dir, string(h.Name)), containers: plan.RunsContainers(h.Name)}
		saved, _ := os.ReadFile(t.dir + loginSuffix) // a new host has none
		at := strings.LastIndex(string(saved), "@")
		action, addr := fmt.Sprint("inspect ", h.Port, h.AdminPort()), h.Public()
		if upgrade { // the cluster knows only the address that nodes dial
			action, addr = "inspect_upgrade", cmp.Or(strings.TrimSpace(string(saved[at+1:])), addr)
		}
		t.login = cmp.Or(o.User, string(saved[:max(at, 0)]), "root") + "@" + addr
		reports, err := t.run(ctx, action, nil)
		if err == nil && len(reports["@arch"]) == 0 {
			err = fmt.Errorf("%s: the login does not run commands; choose another --ssh-user", t)
		}
		if err == nil && (upgrade || slices.Contains(reports["@step"], "install supnode")) {
			t.binary, err = o.binaryFor(h, reports["@arch"][0])
		}
		if err != nil {
			return nil, fmt.Errorf("%w\nNo host was changed", err)
		}
		fmt.Fprintf(std.Out, "  %s: %s\n", t, cmp.Or(strings.Join(reports["@step"], ", "), "nothing to change"))
		for _, warning := range reports["@warning"] {
			fmt.Fprintf(std.Err, "supnode: warning: %s: %s\n", h.Name, warning)
		}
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
	return "", fmt.Errorf("%s needs a binary for linux/%s; run \"CGO_ENABLED=0 GOOS=linux GOARCH=%[2]s go build -o supnode-%[2]s ./cmd/supnode\" "+
		"and add --binary supnode-%[2]s", h.Name, arch)
}

// Setup installs what the host lacks and starts its node. A host that has its files keeps them.
func (t *Target) Setup(ctx context.Context) error {
	entries, err := os.ReadDir(t.dir)
	if err = errors.Join(err, os.WriteFile(t.dir+loginSuffix, []byte(t.login+"\n"), 0o600)); err != nil {
		return err
	}
	files := map[string]string{}
	for _, e := range entries {
		files["etc/"+e.Name()] = filepath.Join(t.dir, e.Name())
	}
	if t.binary != "" {
		files["supnode"] = t.binary
	}
	_, err = t.run(ctx, fmt.Sprint("setup ", t.Port, t.AdminPort()), files)
	return err
}

// CheckPorts checks that the host reaches the other nodes, and that this machine reaches a server's API.
func (t *Target) CheckPorts(ctx context.Context, all []*Target, server bool) error {
	action := "connect"
	for _, peer := range all {
		if peer != t {
			action += fmt.Sprintf(" %s/%d", peer.Address, peer.Port)
		}
	}
	if _, err := t.run(ctx, action, nil); err != nil || !server {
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
	reports, err := t.run(ctx, "upgrade", map[string]string{"supnode": t.binary})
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
