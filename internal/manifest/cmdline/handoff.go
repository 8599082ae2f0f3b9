package cmdline

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

// A Handoff is a program that asks another service to run something. The resulting processes are not
// descendants of the command, so supnode can neither stop nor fence them.
type Handoff struct {
	Program string
	when    []string // subcommands or flags, of which one must be present; nil for always
	unless  string   // a flag that keeps the work in the command
	Service string
	Remedy  string
}

const (
	useImage    = "set image to run a container"
	runDirectly = "run the program directly"
)

var (
	longOption     = regexp.MustCompile(`^--[\w-]+$`)
	containerVerbs = []string{"run", "start", "restart", "exec", "up"}

	handoffs = []Handoff{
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

// MayHandOff reports whether mentions is true of a program that can be a handoff. It saves parsing the command.
func MayHandOff(mentions func(texts ...string) bool) bool {
	return slices.ContainsFunc(handoffs, func(h Handoff) bool { return mentions(h.Program) })
}

// FirstHandoff returns the first handoff that a command appears to perform, or nil.
func FirstHandoff(command string, args []string) *Handoff {
	for _, words := range commandsOf(command, args) {
		if h := findHandoff(words); h != nil {
			return h
		}
	}
	return nil
}

// MainHandoff returns the handoff that is a command itself or the end of its script, or nil. An earlier one may
// only prepare the start of another program.
func MainHandoff(command string, args []string) *Handoff {
	for _, words := range slices.Backward(commandsOf(command, args)) {
		if len(words) > 0 {
			return findHandoff(words)
		}
	}
	return nil
}

// commandsOf returns the words of each program that a command line runs.
func commandsOf(command string, args []string) [][]string {
	words := append([]string{command}, args...)
	if isWrapper(command) {
		return simpleCommands(strings.Join(words, " "))
	}
	return [][]string{words}
}

func isWrapper(word string) bool {
	return IsShell(word) || slices.Contains(wrappers, path.Base(word)) || strings.Contains(word, "=")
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
func findHandoff(words []string) *Handoff {
	for i, word := range words {
		if i > 0 && longOption.MatchString(words[i-1]) { // the word is its value, as in --driver docker
			continue
		}
		at := slices.IndexFunc(handoffs, func(h Handoff) bool { return h.Program == path.Base(word) })
		if at >= 0 && handoffs[at].applies(words[i+1:]) {
			return &handoffs[at]
		}
		if at >= 0 || i == 0 && !isWrapper(word) {
			break
		}
	}
	return nil
}

func (h Handoff) applies(args []string) bool {
	if h.unless != "" && slices.Contains(args, h.unless) {
		return false
	}
	return h.when == nil || slices.ContainsFunc(args, func(arg string) bool {
		if strings.HasPrefix(arg, "-") {
			arg, _, _ = strings.Cut(arg, "=")
		}
		return slices.Contains(h.when, arg)
	})
}
