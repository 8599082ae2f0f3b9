//go:build linux

package guardian

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/supnode/supnode/internal/envfile"
	"github.com/supnode/supnode/internal/fileperm"
	"github.com/supnode/supnode/lease"
	"github.com/supnode/supnode/node/agent"
	"github.com/supnode/supnode/node/agent/guardian/internal/account"
	"github.com/supnode/supnode/node/agent/guardian/internal/wire"
	"github.com/supnode/supnode/node/crash"
	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

// Program is the argument of the exec behavior.
type Program sup.ExecArgs

// ParseProgram parses and validates the args of a child spec, which another version of supnode may
// have accepted.
func ParseProgram(args []json.RawMessage) (Program, error) {
	a, wrong := sup.ParseExecArgs(args)
	if len(wrong) > 0 {
		return Program{}, fmt.Errorf("%s: %s", wrong[0].Location, wrong[0].Message)
	}
	return Program(a), nil
}

// Variables that identify a command.
const (
	envSupervisor  = "SUPNODE_SUPERVISOR"
	envChild       = "SUPNODE_CHILD"
	envNode        = "SUPNODE_NODE"
	envIncarnation = "SUPNODE_INCARNATION"
	envNodeID      = "SUPNODE_NODE_ID"
	envProbe       = "SUPNODE_PROBE"
)

// notInherited lists variables that describe supnode's own service and would mislead a command.
var notInherited = []string{
	"NOTIFY_SOCKET", "WATCHDOG_USEC", "WATCHDOG_PID", "LISTEN_FDS", "LISTEN_PID", "LISTEN_PIDFDID", "LISTEN_FDNAMES",
	"INVOCATION_ID", "JOURNAL_STREAM", "SYSTEMD_EXEC_PID", "MANAGERPID", "MANAGERPIDFDID", "PIDFILE", "FDSTORE",
	"RUNTIME_DIRECTORY", "STATE_DIRECTORY", "CACHE_DIRECTORY", "LOGS_DIRECTORY", "CONFIGURATION_DIRECTORY",
	"CREDENTIALS_DIRECTORY", "MEMORY_PRESSURE_WATCH", "MEMORY_PRESSURE_WRITE", wire.EnvGuardian,
}

// environment builds a command's environment. In order of precedence: its identity, env, env_secret,
// env_file, and supnode's environment without SUPNODE_*.
func (p Program) environment(s lease.Spawn, node, nodeID string, files, own []string) []string {
	env := []string{
		envNodeID + "=" + nodeID,
		envSupervisor + "=" + string(s.Key.Supervisor),
		envChild + "=" + string(s.Key.Child),
		envNode + "=" + node,
		envIncarnation + "=" + strconv.FormatUint(s.Inc.Token(), 10),
	}
	if s.Attempt != nil {
		configured := p.Env
		p.Env = map[string]string{}
		maps.Copy(p.Env, configured)
		maps.Copy(p.Env, s.Attempt.Env())
	}
	// The node adds the socket later. Validation cannot refuse the name, because stored specs may set it.
	set := map[string]bool{envChildSocket: true}
	for _, name := range slices.Sorted(maps.Keys(p.Env)) {
		if !set[name] {
			env = append(env, name+"="+p.Env[name])
			set[name] = true
		}
	}
	for _, entry := range slices.Backward(files) { // the last setting wins
		if name, _, _ := strings.Cut(entry, "="); !set[name] {
			env = append(env, entry)
			set[name] = true
		}
	}
	for _, entry := range own {
		name, _, _ := strings.Cut(entry, "=")
		if name == "" || set[name] || strings.HasPrefix(name, "SUPNODE_") || slices.Contains(notInherited, name) {
			continue
		}
		env = append(env, entry)
	}
	return env
}

// denied checks env and env_file against exec.deny_env. Inherited variables are exempt.
func (p Program) denied(deny Deny, files []string) error {
	return cmp.Or(deny.checkEntries("env", slices.Sorted(maps.Keys(p.Env))...), deny.checkEntries("env_file", files...))
}

// resolve finds the program's file: absolute, without symbolic links, and allowed.
func (p Program) resolve(allow Allow, env []string) (string, error) {
	found := p.Command
	if !filepath.IsAbs(found) {
		var err error
		if found, err = lookUp(found, env); err != nil {
			return "", err
		}
	}
	file, err := filepath.EvalSymlinks(found)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return "", fmt.Errorf("command %q does not exist on this node; %s", p.Command, cmp.Or(misplaced(p.Command), "install it, or pin the child to a node that has it"))
	case err != nil:
		return "", fmt.Errorf("command %q cannot be found: %w", p.Command, err)
	}
	if !allow.Permits(file) && !allow.followed().Permits(file) {
		is := ""
		if file != p.Command {
			is = fmt.Sprintf(", which is %s,", file)
		}
		return "", fmt.Errorf("command %q%s is not allowed on this node; add %s or a glob that matches it to exec.allow (now: %s)", p.Command, is, file, allow)
	}
	info, err := os.Stat(file)
	switch {
	case err != nil:
		return "", fmt.Errorf("command %q: %w", p.Command, err)
	case info.IsDir():
		return "", fmt.Errorf("command %q is a directory; give the path of a program", p.Command)
	case info.Mode()&0o111 == 0:
		return "", fmt.Errorf("command %q is not executable; chmod +x %s", p.Command, file)
	}
	if err := p.checkDir(); err != nil || !info.Mode().IsRegular() {
		return file, err
	}
	return file, checkScript(file, env)
}

// misplaced returns a hint if command appears to include its arguments.
func misplaced(command string) string {
	words := strings.Fields(command)
	if len(words) < 2 {
		return ""
	}
	return fmt.Sprintf("arguments belong in args: {command: %s, args: [%s]}", words[0], strings.Join(words[1:], ", "))
}

func (p Program) checkDir() error {
	if p.Dir == "" {
		return nil
	}
	info, err := os.Stat(p.Dir)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return fmt.Errorf("dir %q does not exist on this node; create it or change dir", p.Dir)
	case err != nil:
		return fmt.Errorf("dir %q cannot be entered: %w", p.Dir, err)
	case !info.IsDir():
		return fmt.Errorf("dir %q is not a directory", p.Dir)
	}
	return nil
}

// searchPath returns the PATH of an environment, or "".
func searchPath(env []string) string {
	for _, entry := range env {
		if value, is := strings.CutPrefix(entry, "PATH="); is {
			return value
		}
	}
	return ""
}

// lookUp finds a name in the PATH of an environment. Elements that are not absolute don't count.
func lookUp(name string, env []string) (string, error) {
	list := searchPath(env)
	for _, dir := range filepath.SplitList(list) {
		if !filepath.IsAbs(dir) {
			continue
		}
		file := filepath.Join(dir, name)
		if info, err := os.Stat(file); err == nil && !info.IsDir() && info.Mode()&0o111 != 0 {
			return file, nil
		}
	}
	return "", fmt.Errorf("command %q is not in PATH (%s) on this node; %s", name, list, cmp.Or(misplaced(name), "give its absolute path"))
}

// order builds the spawn requests for a command and its liveness probe, and sets up readiness.
func (p Program) order(c Config, a agent.Spawn) (runs, probeSpawn wire.Spawn, w *readiness, err error) {
	if runs, probeSpawn, err = p.prepare(c, a); err != nil || p.Image != "" { // see containerize
		return runs, probeSpawn, nil, err
	}
	if why := fileperm.Changeable(runs.Path); why != "" {
		c.Logger.Warn("command can be modified by other users", "child", a.Key.String(), "command", runs.Path, "reason", why)
	}
	if ready := p.ready(a); ready != nil {
		w, err = newReadiness(*ready, &runs, c)
	}
	return runs, probeSpawn, w, err
}

// environ returns the environment and the user of an incarnation.
func (p Program) environ(c Config, a agent.Spawn) (_ []string, _ *account.Credentials, err error) {
	var files []string
	for _, path := range p.EnvFile {
		more, err := envfile.Read(path, func(line int, problem string) {
			if !a.Inc.IsZero() { // not a preflight check
				c.Logger.Warn("suspicious line in env_file", "child", a.Key.String(), "file", path, "line", line, "reason", problem)
			}
		})
		if err != nil {
			return nil, nil, err
		}
		files = append(files, more...)
	}
	if err := p.denied(c.DenyEnv, files); err != nil {
		return nil, nil, err
	}
	more, err := p.secretEnv(a.Secrets, c.DenyEnv)
	if err != nil {
		return nil, nil, err
	}
	files = append(files, more...)
	if p, err = p.withSecrets(a.Secrets, a.ExpandSecrets, c.DenyEnv); err != nil {
		return nil, nil, err
	}
	if p.Image != "" { // it has its own users and inherits nothing
		return p.environment(a.Spawn, string(c.Node), c.NodeID, files, nil), nil, nil
	}
	who, theirs, err := account.Allowed(c.Users).Resolve(p.User, p.Group)
	if err != nil {
		return nil, nil, err
	}
	return p.environment(a.Spawn, string(c.Node), c.NodeID, files, account.Environ(crash.Environ(), theirs)), who, nil
}

// prepare is the part of order that has no side effects.
func (p Program) prepare(c Config, a agent.Spawn) (runs, probeSpawn wire.Spawn, err error) {
	env, who, err := p.environ(c, a)
	if err != nil {
		return runs, probeSpawn, err
	}
	if p.Image != "" {
		runs, err = p.prepareContainer(c, a, env)
		return runs, probeSpawn, err
	}
	file, err := p.resolve(c.Allow, env)
	if err != nil {
		return runs, probeSpawn, err
	}
	dir := cmp.Or(p.Dir, "/")
	runs = wire.Spawn{
		Session: a.Session, Keep: a.Keep, Key: a.Key, Inc: a.Inc, Path: file, Args: append([]string{p.Command}, p.Args...),
		Env: env, Dir: dir, Umask: p.Umask, StdinOpen: p.StdinOpen, User: (*wire.User)(who),
	}
	if p.Limits != nil && p.Limits.OpenFiles > 0 {
		runs.OpenFiles = p.Limits.OpenFiles
		var own unix.Rlimit
		if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &own); err == nil && uint64(runs.OpenFiles) > own.Max {
			return runs, probeSpawn, fmt.Errorf("limits.open_files %d exceeds supnode's hard limit of %d; raise it with ulimit -Hn or systemd's LimitNOFILE=", runs.OpenFiles, own.Max)
		}
	}
	if l := p.Liveness; l != nil {
		probeSpawn, err = probeSpawnOf(runs, "liveness", l.Command, c.Allow)
	}
	return runs, probeSpawn, err
}

// probeSpawnOf derives the spawn request of a command probe. It is zero if command is nil.
func probeSpawnOf(s wire.Spawn, what string, command []string, allow Allow) (wire.Spawn, error) {
	if command == nil {
		return wire.Spawn{}, nil
	}
	file, err := Program{Command: command[0]}.resolve(allow, s.Env)
	if err != nil {
		return wire.Spawn{}, fmt.Errorf("%s: %w", what, err)
	}
	s.Path, s.Args, s.Env, s.StdinOpen = file, command, append([]string{envProbe + "=" + what}, s.Env...), false
	return s, nil
}

// stopSignal returns the signal that asks the program to stop.
func (p Program) stopSignal() unix.Signal {
	if s := SignalNumber(p.StopSignal); s != 0 {
		return s
	}
	return unix.SIGTERM
}

// maxFirstLine is what the kernel reads of a script.
const maxFirstLine = 256

// checkScript explains why a script's interpreter would not be found. Unreadable scripts are left
// to the kernel.
func checkScript(file string, env []string) error {
	f, err := os.Open(file)
	if err != nil {
		return nil
	}
	defer f.Close()
	head := make([]byte, maxFirstLine)
	n, err := f.Read(head)
	if err != nil && err != io.EOF {
		return nil
	}
	line, _, _ := bytes.Cut(head[:n], []byte("\n"))
	text, is := strings.CutPrefix(string(line), "#!")
	words := strings.Fields(text)
	switch {
	case strings.HasPrefix(string(line), "\ufeff#!"):
		return fmt.Errorf("%s begins with a byte-order mark, which hides its #! line: save it as UTF-8 without one", file)
	case !is && !bytes.Contains(head[:n], []byte{0}) && slices.Contains([]string{"", ".sh"}, filepath.Ext(file)):
		// The kernel may have a binfmt_misc handler for a binary format or another extension.
		return fmt.Errorf("%s is not a binary and has no #! line; begin it with one, such as #!/bin/sh", file)
	case !is || len(words) == 0:
		return nil
	case strings.HasSuffix(text, "\r"):
		return fmt.Errorf(`%s has Windows line endings, which break its #! line; convert it: sed -i 's/\r$//' %s`, file, file)
	}
	if _, err := os.Stat(words[0]); filepath.IsAbs(words[0]) && errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("%s is a script for %s, which does not exist on this node; install it, or fix the #! line", file, words[0])
	}
	if len(words) == 2 && filepath.Base(words[0]) == "env" && envCannotFind(words[1], env) {
		return fmt.Errorf("%s is a script for %s, which is not in PATH (%s) on this node; install it, or set env.PATH", file, words[1], searchPath(env))
	}
	return nil
}

// envCannotFind reports whether env(1) is certain not to find the program that its argument names.
// Unlike lookUp, it searches relative directories, and has a default for PATH.
func envCannotFind(arg string, env []string) bool {
	relative := slices.ContainsFunc(strings.Split(searchPath(env), ":"), func(dir string) bool { return !filepath.IsAbs(dir) })
	if relative || strings.HasPrefix(arg, "-") || strings.ContainsAny(arg, "/=") {
		return false
	}
	_, err := lookUp(arg, env)
	return err != nil
}
