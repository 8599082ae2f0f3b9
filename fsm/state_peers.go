package fsm

import (
	"cmp"
	"iter"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// A service that replicates itself, such as etcd, is declared as separate children, because replicas cannot
// have volumes. Nothing in a manifest says that they belong together. Children of one tree are therefore peers
// if they run the same program on separate volumes (S52a).

// programOf identifies what a child runs, whatever its version: the repository of its image, the file name of
// its command, or its Go behavior. All sub-supervisors have the same.
func programOf(c *sup.ChildSpec) string {
	switch {
	case c.Supervisor != nil:
		return "supervisor"
	case c.Behavior != sup.ExecBehavior || len(c.Args) == 0:
		return "behavior " + c.Behavior
	}
	command, _ := sup.ParseExecArgs(c.Args) // an invalid command does not start
	if command.Image == "" {
		return "command " + path.Base(command.Command)
	}
	repository, _, _ := command.Image.Split()
	return "image " + cmp.Or(repository, string(command.Image)) // an uploaded image has only its digest
}

// interpreters matches the programs that say nothing about a service, because they only run a script.
var interpreters = regexp.MustCompile(`^(a|ba|da|k|z)?sh$|^(python|pypy|ruby|perl|php|node|nodejs|deno|bun|java|env)[0-9.]*$`)

// preambles matches what can come before a script: an option, the value of a shell's -o, the subcommand run, and a
// variable for env.
var preambles = regexp.MustCompile(`^(-.*|pipefail|errexit|nounset|xtrace|run|\w+=\S*)$`)

// scriptOf returns the script of a command that is a shell or an interpreter, and otherwise "". That is its first
// argument that says what runs, such as a file, a module or the text after -c. Apply depends on the result, so
// this must not follow package cmdline, whose guesses may improve in any release.
func scriptOf(c *sup.ChildSpec) string {
	command, _ := sup.ParseExecArgs(c.Args) // an invalid command does not start
	if c.Behavior != sup.ExecBehavior || command.Image != "" || !interpreters.MatchString(path.Base(command.Command)) {
		return ""
	}
	for _, arg := range command.Args {
		if !preambles.MatchString(arg) && !interpreters.MatchString(path.Base(arg)) {
			return arg
		}
	}
	return ""
}

// runAlike reports whether two children run the same program. Behind an interpreter, that takes the same script, or IDs
// that differ only in digits, since the members of one service often have their own names and ports in their scripts.
func (s *State) runAlike(a, b *sup.ChildSpec) bool {
	if programOf(a) != programOf(b) {
		return false
	}
	return scriptOf(a) == scriptOf(b) || withoutDigits(a.ID) == withoutDigits(b.ID) || !s.has(feature.ScriptPrograms)
}

func withoutDigits(id sup.ChildID) string {
	return strings.Join(strings.FieldsFunc(string(id), unicode.IsDigit), "")
}

// formerSpec is the spec that c had before the rollout in progress.
func (c *Child) formerSpec() *sup.ChildSpec {
	if c.Step != nil && c.Step.Previous != nil {
		return c.Step.Previous.Old
	}
	return c.Spec
}

// mayHavePeers reports whether c is a lasting service with a named volume.
func (c *Child) mayHavePeers() bool {
	if !c.Stateful || c.Parked != notParked {
		return false
	}
	return c.Schedule == nil && !c.Spec.OneOff && !c.hasCompleted() && !c.Spec.IsJob()
}

// statefulServices yields the children below sv that may have peers. sv may be nil.
func (s *State) statefulServices(sv *supervisor) iter.Seq[*Child] {
	return func(yield func(*Child) bool) { s.visitStatefulServices(sv, yield) }
}

func (s *State) visitStatefulServices(sv *supervisor, visit func(*Child) bool) bool {
	if sv == nil {
		return true
	}
	for c := range sv.children.All() {
		if c.IsSupervisor() && c.Phase != Unplaced && !s.visitStatefulServices(s.subtree(c), visit) {
			return false
		}
		if c.mayHavePeers() && !visit(c) {
			return false
		}
	}
	return true
}

// arePeers reports whether two children with named volumes run the same program and share no volume.
func (s *State) arePeers(a, b *Child) bool {
	if a.Key == b.Key || !s.runAlike(a.Spec, b.Spec) && !s.runAlike(a.formerSpec(), b.formerSpec()) {
		return false
	}
	others := volumeNames(b.Spec)
	return !slices.ContainsFunc(volumeNames(a.Spec), func(name sup.ChildID) bool { return slices.Contains(others, name) })
}

func volumeNames(c *sup.ChildSpec) (names []sup.ChildID) {
	for _, m := range c.Mounts() {
		if m.Volume != "" {
			names = append(names, m.Volume)
		}
	}
	return names
}

// downPeer returns a peer that must serve before c may stop, or nil. That takes three peers, since two have no
// majority to keep. Peers on the other nodes in unresponsive, which may be nil, count as down.
func (s *State) downPeer(c *Child, unresponsive *Unresponsive) *Child {
	if !c.mayHavePeers() || !s.serves(c) || s.Supervisor(c.Key.Supervisor).Spec.Strategy.InOrder() {
		return nil
	}
	services := s.statefulServices(s.supervisors.Get(TopLevel(c.Key.Supervisor)))
	for down := range services {
		serves := s.serves(down) && (down.Node == c.Node || !unresponsive.has(down.Node))
		// How many may be in their turns together is for max_parallel to say.
		inPlannedTurn := down.inStep(stepActive) && !down.Step.beganOutOfService() && !s.unreachable(down)
		if serves || inPlannedTurn || !s.arePeers(c, down) {
			continue
		}
		for third := range services {
			if s.arePeers(third, c) && s.arePeers(third, down) && s.has(feature.SafeDeploys) {
				return down
			}
		}
	}
	return nil
}

// hasPeers reports whether c is one of three or more peers.
func (s *State) hasPeers(c *Child) bool {
	if !c.mayHavePeers() {
		return false
	}
	peers := 0
	for other := range s.statefulServices(s.supervisors.Get(TopLevel(c.Key.Supervisor))) {
		if s.arePeers(c, other) {
			peers++
		}
	}
	return peers >= 2 && s.has(feature.SafeDeploys)
}

// IsPeerVolume reports whether a volume belongs to one of three or more peers.
func (s *State) IsPeerVolume(k sup.Key) bool {
	for c := range s.statefulServices(s.supervisors.Get(k.Supervisor)) {
		if slices.Contains(volumeNames(c.Spec), k.Child) {
			return s.hasPeers(c)
		}
	}
	return false
}
