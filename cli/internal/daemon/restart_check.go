package daemon

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/supnode/supnode/cli/internal/config"
	"github.com/supnode/supnode/internal/api/httpserver"
	"github.com/supnode/supnode/internal/bundle"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/internal/host/inplace"
	"github.com/supnode/supnode/internal/host/localpeer"
	"github.com/supnode/supnode/node"
	"golang.org/x/sys/unix"
)

// TakeoverFlag makes "supnode start" call CheckTakeover instead of running a node.
const TakeoverFlag = "check-takeover"

const (
	checkTimeout = 30 * time.Second
	// maxCheckOutput bounds the output that is kept of the installed binary, and its input.
	maxCheckOutput = 16 << 10
)

// takeover is what a running node asks the installed binary to confirm. Later releases must keep
// reading it.
type takeover struct {
	Handover    int               `json:"handover"`           // the node's format.Version, which also covers its data
	Guardian    int               `json:"guardian,omitempty"` // 0 if there is none
	Fixed       map[string]string `json:"fixed"`              // see fixedSettings
	AdminListen string            `json:"admin_listen,omitempty"`
	AdminSocket string            `json:"admin_socket,omitempty"`
}

// takeoverReply is the last line of the installed binary's output.
type takeoverReply struct {
	Version string `json:"version"`
	Format  uint64 `json:"format"`
}

// fixedSettings returns the settings that only an ordinary restart can change.
func fixedSettings(cfg *config.Config) map[string]string {
	n := cfg.Node.WithDefaults()
	return map[string]string{
		"node.name": string(n.Name), "node.data_dir": n.DataDir,
		"rpc.listen": n.RPC.Listen, "rpc.advertise": n.RPC.Advertise, "rpc.tls": strconv.FormatBool(n.RPC.TLS != nil),
		"exec.enabled": strconv.FormatBool(n.Exec.Enabled), "exec.isolation": n.Exec.Isolation, "exec.cgroup": n.Exec.Cgroup,
		"exec.uploads": n.Exec.Uploads, "exec.volumes": n.Exec.Volumes,
	}
}

// checkFixedSettings returns an error if cfg changes one of the fixedSettings of the running commands.
func checkFixedSettings(running map[string]string, cfg *config.Config) error {
	fixed := fixedSettings(cfg)
	for _, name := range slices.Sorted(maps.Keys(running)) {
		if was := running[name]; was != fixed[name] && was != "" { // exec.uploads and exec.volumes can be turned on
			return fmt.Errorf("%s has changed from %q to %q", name, was, fixed[name])
		}
	}
	return nil
}

// Check runs the installed binary with this process's arguments and TakeoverFlag.
func (p *process) Check(ctx context.Context, guardianVersion int) (inplace.Binary, error) {
	if !inplace.Supported {
		return inplace.Binary{}, errors.New("a restart in place requires Linux")
	}
	fingerprint, err := p.fingerprint()
	if err != nil {
		return inplace.Binary{}, err
	}
	if err := probeDisks(p.Config.Node); err != nil { // a process that waits for a disk cannot be killed
		return inplace.Binary{}, err
	}
	request, _ := json.Marshal(takeover{ // plain data always encodes
		Handover: format.Version, Guardian: guardianVersion, Fixed: fixedSettings(p.Config),
		AdminListen: p.AdminListen, AdminSocket: p.AdminSocket,
	})
	reply, err := askBinary(ctx, p.Binary, os.Args[1:], request)
	if err != nil {
		return inplace.Binary{}, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.checked = fingerprint
	return inplace.Binary{Version: reply.Version, Level: reply.Format, Guardian: guardianVersion}, nil
}

func askBinary(ctx context.Context, path string, args []string, request []byte) (reply takeoverReply, err error) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	var stdout, stderr outputTail
	cmd := exec.CommandContext(ctx, path, append(slices.Clone(args), "--"+TakeoverFlag)...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = bytes.NewReader(request), &stdout, &stderr, time.Second
	cmd.Env = slices.DeleteFunc(os.Environ(), func(entry string) bool { return strings.HasPrefix(entry, "NOTIFY_SOCKET=") })
	err = cmd.Run()
	complaint, output := strings.TrimSpace(string(stderr)), bytes.TrimSpace(stdout)
	switch _, exited := errors.AsType[*exec.ExitError](err); {
	case ctx.Err() != nil:
		return reply, fmt.Errorf("%s did not finish checking the config and the data: %w", path, ctx.Err())
	case err != nil && !exited:
		return reply, fmt.Errorf("cannot run the installed binary: %w", err)
	case err != nil && complaint == "":
		return reply, fmt.Errorf("%s failed to check the config: %w", path, err)
	case err != nil && !strings.Contains(complaint, TakeoverFlag):
		return reply, fmt.Errorf("%s cannot take over: %s", path, complaint)
	case err != nil, json.Unmarshal(output[bytes.LastIndexByte(output, '\n')+1:], &reply) != nil, reply.Format == 0:
		return reply, fmt.Errorf("%s is not a version of supnode that can restart in place; install one, or restart the service", path)
	}
	return reply, nil
}

// outputTail keeps the end of a program's output.
type outputTail []byte

func (t *outputTail) Write(p []byte) (int, error) {
	*t = append(*t, p...)
	*t = (*t)[max(0, len(*t)-maxCheckOutput):]
	return len(p), nil
}

// fingerprint changes when the installed binary or the config file does.
func (p *process) fingerprint() (string, error) {
	var s unix.Stat_t
	if err := unix.Stat(p.Binary, &s); err != nil {
		return "", fmt.Errorf("cannot find the installed binary %s: %w", p.Binary, err)
	}
	if info, err := os.Stat(p.ConfigFile); err == nil && !info.Mode().IsRegular() {
		return "", fmt.Errorf("the config %s is not a regular file, so it cannot be read again", p.ConfigFile)
	}
	text, err := os.ReadFile(p.ConfigFile)
	if err != nil {
		return "", fmt.Errorf("cannot read the config: %w", err)
	}
	return fmt.Sprint(s.Dev, s.Ino, s.Size, s.Ctim, sha256.Sum256(text)), nil
}

// CheckTakeover answers a running node that asks, on in, whether this binary can replace it with the
// given config. A failure after the execve kills the node's commands, so this tries whatever a start
// needs and the running node does not have already.
func CheckTakeover(file string, cfg *config.Config, version string, in io.Reader, out io.Writer) error {
	var t takeover
	if err := json.NewDecoder(io.LimitReader(in, maxCheckOutput)).Decode(&t); err != nil {
		return fmt.Errorf("read the running node's request: %w", err)
	}
	if t.Handover < format.Oldest { // restarted alone, it could not reach its peers
		return errors.New("the running node is of release 0.12 or earlier; upgrade all nodes to 0.13 first, " +
			"or install this release on all nodes and restart their services together")
	}
	if err := inplace.CheckVersion(t.Handover); err != nil {
		return fmt.Errorf("the running node is incompatible: %w; restart the service instead", err)
	}
	if err := inplace.CheckVersion(t.Guardian); err != nil && t.Guardian != 0 {
		return fmt.Errorf("the running guardian is incompatible: %w; restart the service instead", err)
	}
	if err := checkFixedSettings(t.Fixed, cfg); err != nil {
		return fmt.Errorf("%w; undo that, or restart the service, which restarts the commands", err)
	}
	if _, err := Check(file, cfg); err != nil {
		return err
	}
	if err := errors.Join(cfg.Node.Validate(), checkAdminListeners(t, cfg.Admin), checkUploads(cfg), checkLinks(cfg.Node)); err != nil {
		return err
	}
	if t.Fixed["node.data_dir"] != "" {
		if err := probeDisks(cfg.Node); err != nil { // the new config may name another directory
			return err
		}
		if _, err := node.Start(inplace.DryRun(context.Background()), cfg.Node); err != nil {
			return err
		}
	}
	return json.NewEncoder(out).Encode(takeoverReply{Version: version, Format: format.Version})
}

// checkAdminListeners tries the admin addresses that have changed.
func checkAdminListeners(running takeover, a config.Admin) error {
	if a.Listen != running.AdminListen && a.Listen != "" {
		_, oldPort, _ := net.SplitHostPort(running.AdminListen)
		_, newPort, _ := net.SplitHostPort(a.Listen)
		l, err := net.Listen("tcp", a.Listen)
		if err == nil {
			l.Close()
		} else if oldPort != newPort || !errors.Is(err, syscall.EADDRINUSE) { // otherwise the running node has it
			return fmt.Errorf("admin.listen: %w", err)
		}
	}
	if _, err := os.Lstat(a.Socket); a.Socket == "" || a.Socket == running.AdminSocket && err == nil {
		return nil
	}
	server, err := httpserver.Listen(new(inplace.Gate), nil, "", "", "", nil)
	if err != nil {
		return err
	}
	return errors.Join(server.ListenUnix(a.Socket, a.Mode), server.Abandon())
}

func checkUploads(cfg *config.Config) error {
	if n := cfg.Node; n.Exec.Enabled && n.Exec.Uploads != "" {
		if err := bundle.CheckCache(filepath.Join(n.Exec.Uploads, string(n.Name))); err != nil {
			return fmt.Errorf("exec.uploads: %w", err)
		}
	}
	return nil
}

// checkLinks refuses a takeover after which the node port would reject a tunnel, or a node of another user.
func checkLinks(n node.Config) error {
	if n.RPC.TLS != nil || n.RPC.Insecure {
		return nil
	}
	check := func(addr string, peers func(*net.TCPAddr) error) error {
		at, err := net.ResolveTCPAddr("tcp", addr)
		if err != nil {
			return nil // no link can use it
		}
		if stranger, ok := errors.AsType[localpeer.Stranger](peers(at)); ok {
			return fmt.Errorf("the node would lose its link with %s at %s, because without rpc.tls it talks only to root and its own user; "+
				"first set rpc.insecure: true in the config file of every node", string(stranger), addr)
		}
		return nil
	}
	err := check(n.RPC.Listen, localpeer.CheckClients)
	for _, s := range n.Servers {
		if s.Name != n.Name {
			err = cmp.Or(err, check(s.Addr, localpeer.CheckListener))
		}
	}
	return err
}
