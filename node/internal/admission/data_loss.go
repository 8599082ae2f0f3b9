package admission

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/container/podman"
	"github.com/supnode/supnode/internal/manifest/warning"
	sup "github.com/supnode/supnode/supervisor"
)

// maxCompared bounds the users of a volume with which a new one is compared.
const maxCompared = 64

// A worker is a child that has mounts, either now or in the request.
type worker struct {
	key      sup.Key
	spec     *sup.ChildSpec
	mounts   []sup.Mount
	running  bool // it runs, or will run without a further request
	declared bool // the last manifest that was applied has it
}

// A hazard is a way in which a request would harm the data of a child.
type hazard struct {
	child  sup.Key
	what   string
	remedy string // empty if the hazard deserves only a warning
	// anonymous marks the removal of a volume that a Compose project has for a VOLUME of its image. The
	// first dry run of a project lacks these volumes, because it is what asks for the images' paths.
	anonymous bool
}

// guardData refuses a request after which a child would no longer see what it has written, or would
// share it with a second copy of itself. It compares with the children as they are, because after a
// failed apply they match no revision.
func (r *candidate) guardData(context.Context) (p *sup.Problem) {
	if r.Once || r.Made {
		return nil
	}
	var now, next []worker
	var lost []hazard
	r.View(func(s *fsm.State) {
		top := fsm.TopLevel(r.Spec.Name)
		if len(s.Volumes(top)) == 0 && len(fsm.VolumeUsersOf(r.Spec)) == 0 {
			return
		}
		current, _ := s.Manifest(top, 0) // empty if there is none
		now, next = append(workersOf(&current, s), oneOffsOf(top, s)...), workersOf(r.Spec, nil)
		requested, declared := keysOf(r.Spec), keysOf(cmp.Or(s.LastManifest(top), &sup.Spec{}))
		for i := range now {
			now[i].declared = declared[now[i].key]
		}
		switch others := slices.Clone(now); r.Kind {
		case fsm.IntentAdd:
			next = append(slices.DeleteFunc(others, func(w worker) bool { return !w.running }), next...)
		case fsm.IntentRestart:
			next = slices.DeleteFunc(others, func(w worker) bool { return !w.running && !requested[w.key] })
		default: // a rollout may start a stopped child before it removes one that was added by hand
			lost = lostMounts(s, now, next, r.Spec)
			next = append(slices.DeleteFunc(others, func(w worker) bool { return !w.running || w.declared || requested[w.key] }), next...)
		}
	})
	apply, rollback := cmp.Or(r.Command.ApplyManifest, &fsm.ApplyManifest{}), cmp.Or(r.Command.Rollback, &fsm.Rollback{})
	allowed := apply.AllowDataLoss || rollback.AllowDataLoss || r.mode == Drift
	for i, h := range append(lost, r.secondCopies(now, next)...) {
		if h.remedy == "" || allowed || apply.NewVolumes && i < len(lost) || h.anonymous && r.mode == DryRun {
			r.warn(warning.NewVolume, h.what)
			continue
		}
		if r.Command.ApplyManifest != nil || r.Command.Rollback != nil {
			h.remedy += ", or pass --allow-data-loss"
		}
		return &sup.Problem{Code: sup.CodeConflict, Supervisor: h.child.Supervisor, Child: h.child.Child, Detail: h.what + "; " + h.remedy}
	}
	return nil
}

func keysOf(manifest *sup.Spec) map[sup.Key]bool {
	keys := map[sup.Key]bool{}
	for k := range manifest.Workers(manifest.Name, sup.DeclaredWorkers) {
		keys[k] = true
	}
	return keys
}

// workersOf returns the workers that have mounts, with one for each replica set. If s is not nil, its
// records take precedence over the manifest.
func workersOf(manifest *sup.Spec, s *fsm.State) (workers []worker) {
	for k, spec := range manifest.Workers(manifest.Name, sup.DeclaredWorkers) {
		if n := len(workers); n > 0 && workers[n-1].key == k {
			continue
		}
		w := worker{key: k, spec: spec}
		if s != nil {
			if c := s.Child(sup.Key{Supervisor: k.Supervisor, Child: spec.ID}); c != nil {
				status := c.Status(0)
				w.spec, w.running = c.Spec, status != sup.StatusStopped && status != sup.StatusExited
			}
		}
		if w.mounts = w.spec.Mounts(); len(w.mounts) > 0 {
			workers = append(workers, w)
		}
	}
	return workers
}

// oneOffsOf returns the one-off commands with named volumes in a tree, which its manifest omits.
func oneOffsOf(top sup.Name, s *fsm.State) (workers []worker) {
	for _, u := range s.VolumeUsers(top) {
		if c := s.Child(u.Key); u.Spec.OneOff && c.Why != fsm.WhyTerminate {
			workers = append(workers, worker{key: u.Key, spec: u.Spec, mounts: u.Spec.Mounts(), running: !c.Halted})
		}
	}
	return workers
}

var separators = regexp.MustCompile(`[^A-Za-z0-9]`)

func source(m sup.Mount) string { return cmp.Or(m.HostPath, string(m.Volume)) }

// samePlace reports whether one mount can take the place of another. A command's mounts have no path.
func samePlace(a, b sup.Mount) bool { return a.Target == b.Target || a.Target == "" || b.Target == "" }

// has reports whether the worker has the source of m in its place.
func (w worker) has(m sup.Mount) bool {
	return slices.ContainsFunc(w.mounts, func(own sup.Mount) bool { return source(own) == source(m) && samePlace(own, m) })
}

// lostMounts returns the data that children have written and would no longer see.
func lostMounts(s *fsm.State, now, next []worker, manifest *sup.Spec) (hazards []hazard) {
	stays, successors, mounted := keysOf(manifest), map[sup.Key]worker{}, map[string]bool{}
	isEmpty := func(m sup.Mount) bool {
		return m.Volume != "" && s.Volume(fsm.VolumeKey(manifest.Name, m.Volume)).Copy == ""
	}
	var beginners []worker // those that get an empty volume
	for _, w := range next {
		successors[w.key] = w
		for _, m := range w.mounts {
			mounted[source(m)] = true
		}
		if slices.ContainsFunc(w.mounts, isEmpty) {
			beginners = append(beginners, w)
		}
	}
	for _, old := range now {
		for _, data := range old.mounts {
			if data.ReadOnly || isEmpty(data) || data.Volume == "" && !path.IsAbs(data.HostPath) {
				continue
			}
			if stays[old.key] {
				hazards = append(hazards, old.loses(data, successors[old.key], isEmpty)...)
				continue
			}
			// Removing a child keeps its data, but a rename of both the child and its volume looks the same.
			for _, w := range beginners {
				if i := slices.IndexFunc(w.mounts, func(m sup.Mount) bool {
					return isEmpty(m) && samePlace(m, data)
				}); i >= 0 && !mounted[source(data)] {
					hazards = append(hazards, startsEmpty(w, w.mounts[i], source(data)))
					break
				}
			}
		}
	}
	return hazards
}

func startsEmpty(w worker, m sup.Mount, former string) hazard {
	return hazard{
		child: w.key, remedy: "import the data with `supnode volumes import`, apply with --new-volumes to start empty",
		what: fmt.Sprintf("%s would get the new volume %s in place of %s", w.key, fsm.VolumeKey(w.key.Supervisor, m.Volume), former),
	}
}

// loses returns the ways in which the successor of w would not see the data of one of its mounts. A
// child that is stopped may change to a volume with data, because that is how data is migrated.
func (w worker) loses(data sup.Mount, next worker, isEmpty func(sup.Mount) bool) (hazards []hazard) {
	add := func(format string, args ...any) {
		h := hazard{child: w.key, what: fmt.Sprintf("%s %s", w.key, fmt.Sprintf(format, args...))}
		if w.running {
			h.remedy = fmt.Sprintf("if that is intended, run `supnode stop %s` first", w.key)
		}
		hazards = append(hazards, h)
	}
	kept := next.has(data)
	for _, m := range next.mounts {
		former := source(data)
		switch {
		case w.has(m), m.Volume == "" && (kept || data.Volume == ""): // host paths often hold no data
			continue
		case data.Target != "" && strings.HasPrefix(m.Target, data.Target+"/") &&
			!slices.ContainsFunc(w.mounts, func(own sup.Mount) bool { return own.Target == m.Target }):
			former = "a directory of " + former
		case kept || !samePlace(m, data):
			continue
		}
		switch {
		case isEmpty(m):
			hazards = append(hazards, startsEmpty(next, m, former))
		case m.Volume == "":
			add("would get %s in place of volume %s, and not see what was written there", m.HostPath, former)
		default:
			add("would get volume %s in place of %s, and not see what was written there", fsm.VolumeKey(w.key.Supervisor, m.Volume), former)
		}
	}
	switch i := slices.IndexFunc(next.mounts, func(m sup.Mount) bool { return m.Volume == data.Volume }); {
	case kept || data.Volume == "" || len(hazards) > 0:
	case i >= 0:
		add("would get volume %s at %s, so what it wrote to %s is no longer there", data.Volume, next.mounts[i].Target, data.Target)
	default:
		add("would no longer have volume %s, and not see what was written there", data.Volume)
		hazards[0].anonymous = separators.ReplaceAllString(string(data.Volume),
			"") == separators.ReplaceAllString(string(w.key.Child)+data.Target, "")
	}
	return hazards
}

// A writer is a program that may write to a volume.
type writer struct {
	volume  sup.ChildID
	program string // the image without its version, the command, and the arguments before the first option
}

// portOption matches the one setting that must differ for a copied server to start.
var portOption = regexp.MustCompile(`(?i) (-c )?(-p|-{0,2}port)[= ]?(\d+|\$\{PORT\})`)

func (w worker) command() sup.ExecArgs {
	a, _ := sup.ParseExecArgs(w.spec.Args)
	return a
}

// programs holds the defaults of images by their repository, because only the requested versions are known.
type programs map[string]podman.Image

// words returns a worker's image repository, program and arguments, whether it names the program or leaves that to
// the image. By convention, an entrypoint runs its arguments, or the default program if they begin with an option.
func (p programs) words(w worker) []string {
	a := w.command()
	repository, _, _ := a.Image.Split()
	image, words := p[repository], a.Args
	switch {
	case a.Command != "" && path.Base(a.Command) != path.Base(image.Entrypoint):
		words = append([]string{a.Command}, words...)
	case len(words) == 0:
		words = image.CmdWords
	case isOption(words[0]) && len(image.CmdWords) > 0 && !isOption(image.CmdWords[0]):
		words = append([]string{image.CmdWords[0]}, words...)
	}
	words = append([]string{cmp.Or(repository, string(a.Image))}, words...)
	if a.Image != "" && len(words) > 1 && strings.HasSuffix(path.Dir(words[1]), "bin") {
		words[1] = path.Base(words[1])
	}
	return words
}

func isOption(word string) bool { return strings.HasPrefix(word, "-") }

func (p programs) writers(w worker) (writers []writer) {
	if !w.spec.HasNamedVolume() {
		return nil
	}
	a, words := w.command(), p.words(w)
	isShell := func(word string) bool { return slices.Contains([]string{"sh", "ash", "bash", "dash"}, path.Base(word)) }
	i := slices.IndexFunc(words, isOption)
	if i > 0 && !slices.ContainsFunc(words[:i], isShell) { // a shell's program is its script
		words = words[:i]
	}
	for _, m := range w.mounts {
		// A command cannot find a volume to which it does not refer.
		refers := func(arg json.RawMessage) bool { return strings.Contains(string(arg), "${VOLUME:"+string(m.Volume)+"}") }
		if m.Volume != "" && !m.ReadOnly && (a.Image != "" || slices.ContainsFunc(w.spec.Args, refers)) {
			writers = append(writers, writer{m.Volume, portOption.ReplaceAllString(strings.Join(words, " "), "")})
		}
	}
	return writers
}

// secondCopies returns the children that would begin to run the same program as another on its volume.
// Lock files that hold a PID do not work across containers.
func (r *candidate) secondCopies(now, next []worker) (hazards []hazard) {
	type use struct {
		child  sup.Key
		volume sup.ChildID
	}
	type run struct {
		worker
		program string
	}
	p := programs{}
	for _, w := range next {
		name := w.command().Image
		if image, known := r.Images.Inspect(name); known {
			repository, _, _ := name.Split()
			p[repository] = image
		}
	}
	existing, earlier := map[use]run{}, map[writer][]worker{}
	for _, w := range now {
		for _, as := range p.writers(w) {
			existing[use{w.key, as.volume}] = run{w, as.program}
		}
	}
	for _, w := range next {
		for _, as := range p.writers(w) {
			var found hazard
			for _, other := range earlier[as] {
				a, b := existing[use{w.key, as.volume}], existing[use{other.key, as.volume}]
				// The two are compared with each other, because every uploaded build looks like another program.
				accepted := a.program == b.program && (a.running && b.running || a.declared && b.declared)
				if found.remedy != "" || other.key == w.key || accepted {
					continue
				}
				found = hazard{child: w.key, what: fmt.Sprintf(
					"%s and %s would run the same program on volume %s, which corrupts a database", other.key, w.key, as.volume)}
				oneOffs := w.spec.Restart == sup.Temporary && other.spec.Restart == sup.Temporary // such as two consoles
				if !oneOffs && (p.sameSettings(w, other) || r.isImageData(w, as.volume)) {
					found.remedy = "give each its own volume"
					if r.Kind == fsm.IntentAdd || r.Kind == fsm.IntentRestart {
						found.remedy = "stop the one that is running first"
					}
				}
			}
			if found.what != "" {
				hazards = append(hazards, found)
			}
			if len(earlier[as]) < maxCompared {
				earlier[as] = append(earlier[as], w)
			}
		}
	}
	return hazards
}

// sameSettings reports whether nothing gives two workers different roles, such as server and queue worker.
func (p programs) sameSettings(w, other worker) bool {
	a, b := w.command(), other.command()
	options := func(w worker) string { return portOption.ReplaceAllString(strings.Join(p.words(w), " "), "") }
	return options(w) == options(other) && a.Dir == b.Dir && a.Bundle == b.Bundle && a.EnvSecret == b.EnvSecret &&
		maps.Equal(a.Env, b.Env) && maps.Equal(w.spec.Secrets, other.spec.Secrets)
}

// isImageData reports whether a volume holds a path that the worker's image declares with VOLUME.
func (r *candidate) isImageData(w worker, volume sup.ChildID) bool {
	image, _ := r.Images.Inspect(w.command().Image)
	return slices.ContainsFunc(w.mounts, func(m sup.Mount) bool {
		return m.Volume == volume &&
			len(image.Config.Uncovered(sup.ExecArgs{Volumes: []string{":" + m.Target}})) < len(image.Config.Volumes)
	})
}
