package supervisor

import (
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
)

// ExecBehavior is the built-in behavior that runs a command (docs/guides/exec.md).
const ExecBehavior = "exec"

// WhereIsBehavior returns advice for a behavior that no node has registered.
func WhereIsBehavior(name string) string {
	switch {
	case name == ExecBehavior:
		return "to run commands, set exec.enabled: true in the node's config file and list the programs in exec.allow"
	case strings.EqualFold(name, ExecBehavior):
		return fmt.Sprintf("the behavior for commands is %q, in lowercase", ExecBehavior)
	}
	return "check the name, or start a node that registers the behavior"
}

// maxEnvFiles is the maximum number of files in env_file.
const maxEnvFiles = 16

// ExecArgs is the first argument of an exec child. Any further arguments, strings or numbers, are
// appended to Args, so that children of one template can differ (S34).
//
// Field tags drive documentation and parsing: doc is the description, want names the expected value
// in type errors, and text accepts a number as a string.
type ExecArgs struct {
	Command      string            `json:"command" required:"false" doc:"Absolute path of the program, a path in the bundle, or a name to look up in PATH. Outside the bundle, the node's exec.allow must permit it. With image, it is optional and replaces the entrypoint."`
	Args         []string          `json:"args,omitempty" doc:"Command arguments."`
	Env          map[string]string `json:"env,omitempty" doc:"Environment variables. They override env_file and the node's environment. ${NAME} stands for the entry NAME of secrets, and is percent-encoded in the user, password or query of a URL. $${ stands for ${, and a whole value $$NAME for $NAME."`
	EnvFile      []string          `json:"env_file,omitempty" doc:"Absolute path of an environment file, or a list of paths, read on the node at each start. Later settings override earlier ones." want:"the path of a file, or a list of paths"`
	Dir          string            `json:"dir,omitempty" doc:"Working directory: an absolute path or a path in the bundle. Default: the bundle, or /."`
	StopSignal   StopSignal        `json:"stop_signal,omitempty" enum:"SIGTERM,SIGINT,SIGQUIT,SIGHUP,SIGABRT,SIGUSR1,SIGUSR2,SIGWINCH,SIGTSTP,SIGTTIN,SIGTTOU,SIGALRM,SIGPWR,SIGRTMIN+3" doc:"Signal that requests a graceful stop. Default: SIGTERM."`
	Liveness     *Liveness         `json:"liveness,omitempty" doc:"Liveness probe. Default: none."`
	Limits       *Limits           `json:"limits,omitempty" doc:"Resource limits for the command and its descendants."`
	Ready        *Ready            `json:"ready,omitempty" doc:"Readiness condition. Default: ready as soon as the process starts. With a route, it must also listen." since:"2"`
	User         string            `json:"user,omitempty" doc:"Name or ID of the user to run as. Default: the app's own account or the node's default user, and in a container the image's user." text:"any" since:"2"`
	Umask        string            `json:"umask,omitempty" doc:"Umask as an octal string, such as \"022\". Default: the node's umask." want:"a string in quotes, such as \"022\"" since:"2"`
	StdinOpen    bool              `json:"stdin_open,omitempty" doc:"Keep stdin open instead of connecting it to /dev/null." since:"2"`
	StopSignalTo StopTarget        `json:"stop_signal_to,omitempty" enum:"group,main" doc:"Recipient of the stop signal: group for all processes, or main for the main process only. Default: group, or main in a container." since:"2"`
	NormalExit   []int             `json:"normal_exit,omitempty" doc:"Exit statuses that count as a normal exit. Default: 0." since:"2"`
	Group        string            `json:"group,omitempty" doc:"Name or ID of the group to run as. Default: the user's primary group." text:"any" since:"3"`
	Watchdog     Duration          `json:"watchdog,omitempty" doc:"Abort the command unless it sends WATCHDOG=1 to NOTIFY_SOCKET this often, like systemd's WatchdogSec. Default: disabled." since:"3"`
	Bundle       Digest            `json:"bundle,omitempty" doc:"Files to run the command from: a sha256:… digest or, with the supnode command, the path of a directory, tar or zip archive, or file." want:"a path or a sha256:… digest" since:"4"`
	Writable     bool              `json:"writable,omitempty" doc:"Give each start its own writable copy of the bundle." since:"4"`
	Files        map[string]File   `json:"files,omitempty" doc:"Files to write to ${FILES_DIR} at each start, by name. As a flag: NAME=PATH, NAME=secret:SECRET, NAME=content:TEXT or NAME=JSON." since:"4"`

	Image         Image    `json:"image,omitempty" doc:"Container image to run the command in: a reference such as registry.example.com/web:2.1 or, with the supnode command, the path of an archive from docker save." want:"an image reference" since:"4"`
	PullSecret    string   `json:"pull_secret,omitempty" doc:"Name of the secret with the registry's credentials: USER:PASSWORD or a Docker config.json." since:"4"`
	ContainerPort int      `json:"container_port,omitempty" doc:"Port on which the container listens. If the child has a port, that port of the host leads to it." since:"4"`
	Volumes       []string `json:"volumes,omitempty" doc:"Named volumes and paths on the node to mount, as NAME:CONTAINER_PATH[:ro] or HOST_PATH:CONTAINER_PATH[:ro]. Without image, the names of volumes, whose directories are ${VOLUME:name}." since:"4"`

	Init     *bool    `json:"init,omitempty" doc:"Run the container's program below an init process. Set it to false if the program must be PID 1, as s6-overlay must. Default: true." since:"5"`
	ShmSize  Size     `json:"shm_size,omitempty" doc:"Size of the container's /dev/shm. Default: Podman's, about 64MiB." since:"5"`
	Hostname string   `json:"hostname,omitempty" doc:"Host name in the container. Default: the node's on the host's network, and otherwise the child's ID with a fixed suffix. A named volume preserves it." since:"5"`
	TTY      bool     `json:"tty,omitempty" doc:"Give the container a terminal." since:"5"`
	Network  Network  `json:"network,omitempty" enum:"private,internal,host" doc:"With private, the container has its own network, which is closed to the host and to other supervisors, and reaches its siblings by name. It excludes port. With internal, it also cannot connect to anything but its siblings. With host, it listens on the node's addresses. Default: private, unless the child has a port." since:"5"`
	Tmpfs    []string `json:"tmpfs,omitempty" doc:"Paths in the container at which to mount memory, as PATH[:OPTIONS], such as /tmp:size=64m,mode=1777." since:"5"`

	Networks []string `json:"networks,omitempty" doc:"Names of networks within the supervisor. A private container reaches only the siblings with which it shares one. Default: the network default." since:"13"`
	DNS      []string `json:"dns,omitempty" doc:"IP addresses of the name servers for a container. Default: the host's." since:"13"`

	ReadOnly        bool `json:"read_only,omitempty" doc:"Make the files of the container's image read-only. Volumes stay writable, and /run, /tmp and /var/tmp are in memory." since:"6"`
	NoNewPrivileges bool `json:"no_new_privileges,omitempty" doc:"Keep the container's processes from gaining privileges through setuid programs or file capabilities." since:"6"`

	EnvSecret string `json:"env_secret,omitempty" doc:"Name of a secret that holds variables in the syntax of env_file. They override env_file; env and secrets override them." since:"5"`
	Attach    Attach `json:"attach,omitempty" enum:"optional,required" doc:"Set by supnode run --wait: hold the command's streams for up to 15 seconds until a client attaches to them. Without a client, optional leaves stdin empty, and required kills the command." since:"5"`

	Terminal string `json:"terminal,omitempty" doc:"Set by supnode run -it: the attached client gets a terminal of this initial size, as COLUMNSxROWS." since:"6"`
	Replaces string `json:"replaces,omitempty" doc:"Set by supnode run --from: the first of the container's usual args, or CMD for those of the image. If it is not a program but the first of args is, args replace the entrypoint." since:"6"`

	ArgSecrets map[string]string `json:"arg_secrets,omitempty" doc:"Secrets for the command line, as NAME: SECRET. The node replaces ${SECRET:NAME} in args and in the arguments of probes by the value, which the host's process list then shows." since:"9"`

	MountsOnly bool      `json:"mounts_only,omitempty" doc:"Use files and bundle only as the sources of a container's volumes: no variable is set or expanded elsewhere, and no path is relative to the bundle." since:"12"`
	Log        LogPolicy `json:"log,omitempty" enum:"none,unattached,split" doc:"With none, the command's output is not stored. With unattached, which supnode run --from sets, it is stored only while no client receives it. With split, which supnode run --wait sets if it cannot attach, the log keeps stdout and stderr apart. Default: all output is stored." since:"12"`
	AccountOf  Name      `json:"account_of,omitempty" doc:"Set by supnode run --from: the app under whose account the command runs. Default: its own." since:"12"`
}

// LogPolicy limits the output of a command that its node stores.
type LogPolicy string

// The values of LogPolicy.
const (
	LogNone       LogPolicy = "none"
	LogUnattached LogPolicy = "unattached"
	LogSplit      LogPolicy = "split"
)

// Attach says whether a command waits for a client that supplies its input and reads its output.
type Attach string

// The values of Attach.
const (
	AttachOptional Attach = "optional"
	AttachRequired Attach = "required"
)

// StopSignal names the signal that asks a command to stop. The default is SIGTERM.
type StopSignal string

// defaultStopSignal is used when a command sets no StopSignal.
const defaultStopSignal StopSignal = "SIGTERM"

// StopTarget selects the processes that receive the stop signal. The default is StopGroup.
type StopTarget string

// The StopTargets.
const (
	StopGroup StopTarget = "group" // all processes of the command
	StopMain  StopTarget = "main"  // the main process only; the others are killed when it exits
)

// StopSignals lists the valid stop signals.
var StopSignals = slices.Concat(stopSignalsV1, stopSignalsV3)

var (
	stopSignalsV1 = []StopSignal{"SIGTERM", "SIGINT", "SIGQUIT", "SIGHUP", "SIGABRT", "SIGUSR1", "SIGUSR2", "SIGWINCH"}
	stopSignalsV3 = []StopSignal{"SIGTSTP", "SIGTTIN", "SIGTTOU", "SIGALRM", "SIGPWR", "SIGRTMIN+3"}
)

// ReservedEnv lists the environment variables that the node sets for every command.
var ReservedEnv = []string{"SUPNODE_CHILD", "SUPNODE_INCARNATION", "SUPNODE_NODE", "SUPNODE_NODE_ID", "SUPNODE_PROBE", "SUPNODE_SUPERVISOR"}

const nul = "must not contain a NUL byte"

func (v *validator) execValues(o *object, a *ExecArgs) {
	switch {
	case strings.Contains(a.Command, "\x00"):
		o.wrong("command", nul)
	case a.Command == "" && !o.bad["command"] && !o.roots.image:
		o.wrong("command", `exec needs a command, such as "/bin/sleep"`)
	case strings.Contains(a.Command, "/") && !o.roots.image && !o.roots.resolve(a.Command):
		o.wrong("command", "%q is a relative path; use an absolute path or a name to look up in PATH", a.Command)
	}
	switch {
	case strings.Contains(a.Dir, "\x00"):
		o.wrong("dir", nul)
	case a.Dir != "" && !o.roots.resolve(a.Dir):
		o.wrong("dir", "%q is a relative path; use an absolute path", a.Dir)
	}
	if strings.ContainsAny(a.User, ": \t\n\x00") {
		o.wrong("user", "%q is not a user name or ID; set the group with the group field", a.User)
	}
	if strings.ContainsAny(a.Group, ":\t\n\x00") {
		o.wrong("group", "%q is not a group name or ID", a.Group)
	}
	o.between("watchdog", a.Watchdog, minProbeInterval, maxProbeWait)
	for i, s := range a.Args {
		if strings.Contains(s, "\x00") {
			o.wrong(fmt.Sprintf("args[%d]", i), nul)
		}
	}
	v.execEnv(o, a)
	o.argSecrets(a.ArgSecrets)
	v.execVolumes(o, a)
	v.execBundle(o, a)
	v.execImage(o, a)
	v.execContainer(o, a)
	v.execNetwork(o, a)
	if s := a.StopSignal; s != "" && !slices.Contains(StopSignals, s) {
		o.wrong("stop_signal", "%s", s.invalidReason())
	}
	if t := a.StopSignalTo; t != "" && t != StopGroup && t != StopMain {
		o.wrong("stop_signal_to", "unknown value %q; use group (all processes) or main (the main process only)", string(t))
	}
	if a.Attach != "" && a.Attach != AttachOptional && a.Attach != AttachRequired {
		o.wrong("attach", "unknown value %q; use optional or required", string(a.Attach))
	} else if a.Attach != "" && (a.TTY || a.StdinOpen) {
		o.wrong("attach", "attach cannot be combined with tty or stdin_open")
	}
	if _, err := fmt.Sscanf(a.Terminal, "%dx%d\n", new(uint16), new(uint16)); a.Terminal != "" &&
		(err != nil || a.Attach != AttachRequired) {
		o.wrong("terminal", "terminal must be a size such as 80x24, and needs attach: required")
	}
	if a.Log != "" && a.Log != LogNone && a.Log != LogUnattached && a.Log != LogSplit {
		o.wrong("log", "unknown value %q; use none, unattached or split", string(a.Log))
	}
	if a.AccountOf != "" && !a.AccountOf.Valid() {
		o.wrong("account_of", "account_of must be the name of a top-level supervisor")
	}
	if a.Replaces != "" && (!o.roots.image || len(a.Args) == 0) {
		o.wrong("replaces", "replaces requires image and args")
	}
	if _, err := strconv.ParseUint(a.Umask, 8, 9); a.Umask != "" && err != nil {
		o.wrong("umask", `%q is not a valid umask; use octal digits, such as "022"`, a.Umask)
	}
	if o.given("normal_exit") && !o.bad["normal_exit"] && len(a.NormalExit) == 0 {
		o.wrong("normal_exit", "must list at least one exit status")
	}
	for i, status := range a.NormalExit {
		if status < 0 || status > 255 || i > 255 {
			o.wrong(fmt.Sprintf("normal_exit[%d]", i), "invalid exit status %d; use distinct values from 0 to 255", status)
			break
		}
	}
}

func (v *validator) execEnv(o *object, a *ExecArgs) {
	if why := WrongSecretName(a.EnvSecret); o.given("env_secret") && !o.bad["env_secret"] && why != "" {
		o.wrong("env_secret", "%s", why)
	}
	if len(a.EnvFile) > maxEnvFiles {
		o.wrong("env_file", "too many files: %d (the limit is %d)", len(a.EnvFile), maxEnvFiles)
	}
	for i, file := range a.EnvFile {
		switch {
		case strings.Contains(file, "\x00"):
			o.wrong(fmt.Sprintf("env_file[%d]", i), nul)
		case strings.HasPrefix(file, "-/"): // systemd's syntax for optional files
			o.wrong(fmt.Sprintf("env_file[%d]", i),
				"optional files are not supported; remove the leading - and create %s, even if empty", file[1:])
		case !path.IsAbs(file):
			o.wrong(fmt.Sprintf("env_file[%d]", i), "%q is not an absolute path; the file is read on the node that runs the command", file)
		}
	}
	for _, name := range sortedKeys(a.Env) {
		switch {
		case name == "" || strings.ContainsAny(name, "=\x00"):
			o.wrong("env", "%q is not a valid variable name", name)
		case slices.Contains(ReservedEnv, name):
			o.wrong("env."+name, "%s is reserved: it is set by the node", name)
		case strings.Contains(a.Env[name], "\x00"):
			o.wrong("env."+name, nul)
		}
	}
}

// invalidReason explains why s is not a valid stop signal.
func (s StopSignal) invalidReason() string {
	all := make([]string, len(StopSignals))
	for i, known := range StopSignals {
		all[i] = string(known)
		if strings.EqualFold(string(s), string(known)) || strings.EqualFold("SIG"+string(s), string(known)) {
			return fmt.Sprintf("write %q as %s", string(s), known)
		}
	}
	if strings.EqualFold(string(s), "SIGKILL") || strings.EqualFold(string(s), "KILL") {
		return `SIGKILL is not a graceful stop signal; to kill the command immediately, set shutdown_timeout to "0s"`
	}
	return fmt.Sprintf("%q is not a supported stop signal; use one of %s", string(s), strings.Join(all, ", "))
}
