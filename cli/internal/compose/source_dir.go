package compose

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/supnode/supnode/cli/internal/compose/localdir"
	"github.com/supnode/supnode/internal/bundle"
	sup "github.com/supnode/supnode/supervisor"
)

// sourceDir is the mount of a directory for which isSource is true.
type sourceDir struct {
	*service
	written        entry // its place in the Compose file
	source, target string
	layout         bundle.Mount
}

// convert uploads the directory, after the service's other mounts. If that fails, Convert tries it as a volume.
func (s *sourceDir) convert() {
	local := s.local(s.source)
	s.layout.Points = s.mountPoints()
	s.layout.Omit = s.omissions()
	err := s.mountPrivate(s.secretsIn(local))
	var packed *bundle.Source
	if err == nil {
		packed, err = bundle.OpenMount(local, s.layout)
	}
	if private, ok := errors.AsType[*bundle.PrivateError](err); ok && s.mountPrivate(private.Names) == nil {
		packed, err = bundle.OpenMount(local, s.layout)
	}
	if err == nil {
		from := s.source
		if len(s.layout.Omit)+len(s.layout.Points) > 0 {
			from = s.addSource(packed)
		}
		if !s.mountPacked(packed, from, s.target) {
			err = tooLarge(packed)
		}
	}
	// The node would start a relative program from the bundle's own path, which lacks the mounts below the target.
	if e := s.config.Entrypoint; s.hasBundle && len(e) > 0 && strings.Contains(e[0], "/") && !path.IsAbs(e[0]) {
		s.child.put("command", path.Join(s.config.WorkingDir, e[0]))
	}
	switch {
	case err != nil && s.inactive:
		s.refuse(s.written, "%s", err)
	case err != nil:
		s.unfit[s.source] = err
	}
}

// mountPoints returns the service's other mounts below the target, as in bundle.Mount.
func (s *sourceDir) mountPoints() map[string]bool {
	all := slices.Clone(s.tmpfs)
	for _, m := range s.mounts {
		all = append(all, sup.ParseMount(m).Target)
	}
	for _, v := range s.config.Volumes {
		all = append(all, v.Target)
	}
	points := map[string]bool{}
	for _, other := range all {
		other, _, _ = strings.Cut(other, ":")
		if name, inside := localdir.Within(s.target, other); inside {
			points[name] = !slices.Contains(s.fileTargets, path.Clean(other))
		}
	}
	return points
}

// omissions returns what is left out of a source directory: whatever Git ignores, the directories that are
// volumes, and the Compose files, which can hold passwords and whose edits must not restart every service.
func (s *sourceDir) omissions() map[string]bool {
	source, points := s.source, s.layout.Points
	local, omit := s.local(source), map[string]bool{}
	for _, doc := range s.Docs {
		if name, inside := localdir.Within(localdir.Absolute(local), localdir.Absolute(doc.File)); inside {
			omit[name] = true
		}
	}
	for _, dir := range sortedKeys(s.writableDirs()) {
		if name, inside := localdir.Within(source, dir); inside && !s.isSource(dir) {
			omit[name] = true
			if !points[name] {
				s.advise(s.written,
					"%s does not see %s through %s, because it is a volume; mount it there too if it is needed",
					s.Name, localdir.AsWritten(dir), localdir.AsWritten(source))
			}
		}
	}
	var missed []string
	for _, name := range s.git.Checkout(local).Ignored {
		if _, mounted := points[name]; !mounted && !omit[name] && !localdir.IsPlaceholder(name) {
			missed = append(missed, name)
		}
		omit[name] = true
	}
	const shown = 8
	if len(missed) > shown {
		missed = append(missed[:shown], fmt.Sprintf("and %d more", len(missed)-shown))
	}
	if len(missed) > 0 {
		s.advise(s.written, "%s is uploaded without what Git ignores (%s); mount those paths separately, or add :ro to upload everything",
			localdir.AsWritten(source), strings.Join(missed, ", "))
	}
	return omit
}

// secretsIn returns the files in a directory from which the project takes variables or secrets.
func (s *sourceDir) secretsIn(dir string) (names []string) {
	files := slices.Clone(s.dotEnv.Files)
	for _, other := range s.Project.config.AllServices() {
		for _, f := range other.EnvFiles {
			files = append(files, s.local(f.Path))
		}
	}
	for _, secret := range s.Project.config.Secrets {
		files = append(files, s.local(secret.File))
	}
	for _, file := range files {
		info, err := os.Lstat(file)
		if name, inside := localdir.Within(localdir.Absolute(dir), localdir.Absolute(file)); inside &&
			err == nil && info.Mode().IsRegular() {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// mountPrivate mounts files of a source directory as secrets, and adds them to the mount points.
func (s *sourceDir) mountPrivate(names []string) error {
	for _, name := range names {
		if s.layout.Hides(name) {
			continue
		}
		if len(s.files) >= sup.MaxFiles/2 {
			return errors.New("it has too many private files")
		}
		file := filepath.Join(s.source, name)
		info, statErr := os.Stat(s.local(file))
		value, err := localdir.ReadSecret(s.local(file))
		if err := cmp.Or(statErr, err); err != nil {
			return err
		}
		s.mountFile(path.Join(s.target, name), s.privateFile(s.written, file, fmt.Sprintf("%04o", info.Mode().Perm()), value))
		s.layout.Points[name] = false
	}
	return nil
}
