//go:build linux

package guardian

import (
	"cmp"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/supnode/supnode/internal/lease"
	"github.com/supnode/supnode/internal/manifest/envfile"
	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/account"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
)

// Variables that identify a command.
const (
	envSupervisor  = "SUPNODE_SUPERVISOR"
	envChild       = "SUPNODE_CHILD"
	envNode        = "SUPNODE_NODE"
	envIncarnation = "SUPNODE_INCARNATION"
	envNodeID      = "SUPNODE_NODE_ID"
	envProbe       = "SUPNODE_PROBE"
)

// envChildSocket holds the path of a command's child socket.
const envChildSocket = "SUPNODE_CHILD_SOCKET"

const envNotifySocket = "NOTIFY_SOCKET"

// notInherited lists variables that describe supnode's own service and would mislead a command.
var notInherited = []string{
	"NOTIFY_SOCKET", "WATCHDOG_USEC", "WATCHDOG_PID", "LISTEN_FDS", "LISTEN_PID", "LISTEN_PIDFDID", "LISTEN_FDNAMES",
	"INVOCATION_ID", "JOURNAL_STREAM", "SYSTEMD_EXEC_PID", "MANAGERPID", "MANAGERPIDFDID", "PIDFILE", "FDSTORE",
	"RUNTIME_DIRECTORY", "STATE_DIRECTORY", "CACHE_DIRECTORY", "LOGS_DIRECTORY", "CONFIGURATION_DIRECTORY",
	"CREDENTIALS_DIRECTORY", "MEMORY_PRESSURE_WATCH", "MEMORY_PRESSURE_WRITE", wire.EnvGuardian,
}

// environ returns the environment and the user of an incarnation.
func (p Program) environ(c Config, spawn agent.Spawn) (_ []string, _ *account.Credentials, err error) {
	var fileEntries []string
	for _, path := range p.EnvFile {
		more, err := envfile.Read(path, func(line int, problem string) {
			if !spawn.Inc.IsZero() { // not a preflight check
				c.Logger.Warn("suspicious line in env_file", "child", spawn.Key.String(), "file", path, "line", line, "reason", problem)
			}
		})
		if err != nil {
			return nil, nil, err
		}
		fileEntries = append(fileEntries, more...)
	}
	if err := p.checkDenied(c.DenyEnv, fileEntries); err != nil {
		return nil, nil, err
	}
	more, err := p.secretEnv(spawn.Secrets, c.DenyEnv)
	if err != nil {
		return nil, nil, err
	}
	fileEntries = append(fileEntries, more...)
	if p, err = p.withSecrets(spawn.Secrets, spawn.ExpandSecrets, c.DenyEnv); err != nil {
		return nil, nil, err
	}
	if p.Image != "" { // a container has its own users, and inherits no variables
		return p.environment(spawn.Spawn, string(c.Node), c.NodeID, fileEntries, nil), nil, nil
	}
	who, userEnv, err := p.user(c, spawn.Key)
	if err != nil {
		return nil, nil, err
	}
	inherited := account.Environ(c.inheritedBy(who, os.Environ()), userEnv)
	return p.environment(spawn.Spawn, string(c.Node), c.NodeID, fileEntries, inherited), who, nil
}

// environment builds a command's environment. In order of precedence: its identity, env, env_secret,
// env_file, and supnode's environment without SUPNODE_*. fileEntries has the NAME=VALUE entries of
// env_file, followed by those of env_secret.
func (p Program) environment(s lease.Spawn, node, nodeID string, fileEntries, inherited []string) []string {
	env := []string{
		envNodeID + "=" + nodeID,
		envSupervisor + "=" + string(s.Key.Supervisor),
		envChild + "=" + string(s.Key.Child),
		envNode + "=" + node,
		envIncarnation + "=" + strconv.FormatUint(s.Inc.Token(), 10),
	}
	if s.Attempt != nil { // a scheduled run has further variables
		configured := p.Env
		p.Env = map[string]string{}
		maps.Copy(p.Env, configured)
		maps.Copy(p.Env, s.Attempt.Env())
	}
	// set has the variables that are decided. openChildSocket adds envChildSocket later, so a value from
	// the spec is dropped. Validation cannot refuse that name, because stored specs may set it.
	set := map[string]bool{envChildSocket: true}
	for _, name := range slices.Sorted(maps.Keys(p.Env)) {
		if !set[name] {
			env = append(env, name+"="+p.Env[name])
			set[name] = true
		}
	}
	for _, entry := range slices.Backward(fileEntries) { // the last setting wins
		if name, _, _ := strings.Cut(entry, "="); !set[name] {
			env = append(env, entry)
			set[name] = true
		}
	}
	for _, entry := range inherited {
		name, _, _ := strings.Cut(entry, "=")
		if name == "" || set[name] || strings.HasPrefix(name, "SUPNODE_") || slices.Contains(notInherited, name) {
			continue
		}
		env = append(env, entry)
	}
	return env
}

// checkDenied checks env and env_file against exec.deny_env. Inherited variables are exempt.
func (p Program) checkDenied(deny Deny, fileEntries []string) error {
	return cmp.Or(deny.checkEntries("env", slices.Sorted(maps.Keys(p.Env))...), deny.checkEntries("env_file", fileEntries...))
}

func setenv(s *wire.Spawn, name, value string) {
	s.Env = slices.DeleteFunc(s.Env, func(entry string) bool { return strings.HasPrefix(entry, name+"=") })
	s.Env = append(s.Env, name+"="+value)
}
