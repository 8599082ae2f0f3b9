//go:build linux

package guardian

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

// Program is the argument of the exec behavior.
type Program sup.ExecArgs

// ParseProgram parses and validates the args of a child spec, again, because the version of supnode that
// accepted them may have other rules.
func ParseProgram(args []json.RawMessage) (Program, error) {
	a, wrong := sup.ParseExecArgs(args)
	if len(wrong) > 0 {
		return Program{}, fmt.Errorf("%s: %s", wrong[0].Location, wrong[0].Message)
	}
	return Program(a), nil
}

// stopSignal returns the signal that asks the program to stop.
func (p Program) stopSignal() unix.Signal {
	if s := SignalNumber(p.StopSignal); s != 0 {
		return s
	}
	return unix.SIGTERM
}

func (p Program) isPrivate() bool { return p.Network.IsPrivate() }

func (p Program) ownNetwork() bool { return p.ContainerPort != 0 || p.isPrivate() }

// envHostPort holds the host's port that is mapped to a container. ChildSpec.SpawnArgs sets it.
const envHostPort = "SUPNODE_HOST_PORT"

// port translates a port of the spec into the port on which the program listens. Two values stand for the
// program's main port, which is container_port or else its variable PORT: 0, and the host's port that is
// mapped to its container. Other values are unchanged.
func (p Program) port(port int) int {
	isMapped := p.ContainerPort != 0 && strconv.Itoa(port) == p.Env[envHostPort]
	if port == 0 || isMapped {
		own, _ := strconv.Atoi(p.Env["PORT"])
		return cmp.Or(p.ContainerPort, own)
	}
	return port
}

// expand returns a copy of p with variables replaced in its command, dir, args, env, volumes and
// probe commands. The copy's Env is not nil.
func (p Program) expand(variables *strings.Replacer) Program {
	all := func(words []string) []string {
		words = slices.Clone(words)
		for i := range words {
			words[i] = variables.Replace(words[i])
		}
		return words
	}
	env := make(map[string]string, len(p.Env))
	for name, value := range p.Env {
		env[name] = variables.Replace(value)
	}
	p.Command, p.Dir, p.Args, p.Env = variables.Replace(p.Command), variables.Replace(p.Dir), all(p.Args), env
	p.Volumes = all(p.Volumes)
	if p.Ready != nil {
		p.Ready = new(*p.Ready)
		p.Ready.Command = all(p.Ready.Command)
	}
	if p.Liveness != nil {
		p.Liveness = new(*p.Liveness)
		p.Liveness.Command = all(p.Liveness.Command)
	}
	return p
}

// expandMounts returns a copy of p in which dir replaces a variable at the beginning of its volumes.
func (p Program) expandMounts(variable, dir string) Program {
	p.Volumes = slices.Clone(p.Volumes)
	for i, mount := range p.Volumes {
		if rest, found := strings.CutPrefix(mount, variable); found {
			p.Volumes[i] = dir + rest
		}
	}
	return p
}

// programs returns the command and the programs of its probes.
func (p *Program) programs() []*string {
	programs := []*string{&p.Command}
	if p.Ready != nil && len(p.Ready.Command) > 0 {
		programs = append(programs, &p.Ready.Command[0])
	}
	if p.Liveness != nil && len(p.Liveness.Command) > 0 {
		programs = append(programs, &p.Liveness.Command[0])
	}
	return programs
}

// needsFilesToResolve reports whether the program can be found only after its files are written.
func (p Program) needsFilesToResolve() bool {
	inFiles := func(path *string) bool { return strings.Contains(*path, sup.FilesDir) }
	return len(p.Files) > 0 && slices.ContainsFunc(append(p.programs(), &p.Dir, new(p.Env["PATH"])), inFiles)
}
