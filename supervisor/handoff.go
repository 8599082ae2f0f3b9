package supervisor

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

// A handoff is a program that asks another service to run something. The resulting processes are not
// descendants of the command, so supnode can neither stop nor fence them.
type handoff struct {
	program string
	when    []string // subcommands or flags, of which one must be present; nil for always
	unless  string   // a flag that keeps the work in the command
	service string
	remedy  string
}

const (
	useImage    = "set image to run a container"
	runDirectly = "run the program directly"
)

var (
	containerVerbs = []string{"run", "start", "restart", "exec", "up"}

	handoffs = []handoff{
		{"docker", containerVerbs, "", "the Docker daemon", useImage},
		{"docker-compose", containerVerbs, "", "the Docker daemon", useImage},
		{"nerdctl", containerVerbs, "", "containerd", useImage},
		{"ctr", containerVerbs, "", "containerd", useImage},
		{"podman-remote", containerVerbs, "", "the Podman service", useImage},
		{"podman", []string{"--remote", "--url", "--connection"}, "", "the Podman service", useImage},
		{"kubectl", []string{"run", "exec"}, "", "Kubernetes", runDirectly},
		{"lxc", []string{"launch", "start", "exec"}, "", "LXD", runDirectly},
		{"incus", []string{"launch", "start", "exec"}, "", "Incus", runDirectly},
		{"systemd-run", nil, "--scope", "systemd", runDirectly},
		{"run0", nil, "", "systemd", "set user instead"},
		{"systemctl", []string{"start", "restart"}, "", "systemd", runDirectly},
		{"machinectl", []string{"start", "shell"}, "", "systemd", runDirectly},
	}

	// wrappers are the programs and shell keywords, other than shells, that run their arguments.
	wrappers = strings.Fields("chronic chrt command do doas else env exec flock if ionice nice nohup runuser setpriv " +
		"setsid sg stdbuf su sudo taskset then time timeout until while xargs ! {")
)

// handoffWarning returns a warning if the command appears to hand its work to another service.
func (c ChildSpec) handoffWarning(name string) string {
	if !slices.ContainsFunc(handoffs, func(h handoff) bool { return c.mentions(h.program) }) {
		return ""
	}
	a, _ := c.spawned()
	lines := [][]string{append([]string{a.Command}, a.Args...)}
	if isWrapper(a.Command) {
		lines = simpleCommands(strings.Join(lines[0], " "))
	}
	for _, words := range lines {
		if h := findHandoff(words); h != nil {
			return fmt.Sprintf("%s in %q hands its work to %s, where supnode cannot stop it, so it may run twice; %s",
				h.program, name, h.service, h.remedy)
		}
	}
	return ""
}

func isWrapper(word string) bool {
	program := path.Base(word)
	return slices.Contains(shells, program) || slices.Contains(wrappers, program) || strings.Contains(word, "=")
}

// simpleCommands approximates how a shell splits a script into commands and words.
func simpleCommands(script string) (commands [][]string) {
	script = strings.NewReplacer("\\\n", " ", `"`, "", "'", "").Replace(script)
	for line := range strings.FieldsFuncSeq(script, func(r rune) bool { return strings.ContainsRune(";&|()`\n", r) }) {
		commands = append(commands, strings.Fields(line))
	}
	return commands
}

// findHandoff returns the handoff that a command line performs, or nil.
func findHandoff(words []string) *handoff {
	for i, word := range words {
		at := slices.IndexFunc(handoffs, func(h handoff) bool { return h.program == path.Base(word) })
		if at >= 0 && handoffs[at].applies(words[i+1:]) {
			return &handoffs[at]
		}
		if at >= 0 || i == 0 && !isWrapper(word) {
			break
		}
	}
	return nil
}

func (h handoff) applies(args []string) bool {
	if h.unless != "" && slices.Contains(args, h.unless) {
		return false
	}
	return h.when == nil || slices.ContainsFunc(args, func(arg string) bool {
		flag, _, _ := strings.Cut(arg, "=")
		return slices.Contains(h.when, flag)
	})
}
