package compose

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/supnode/supnode/internal/bundle"
	sup "github.com/supnode/supnode/supervisor"
)

// A relative directory that a service may write to holds either source files, which are uploaded, or data, which
// belongs in a volume. An upload is read-only, so a wrong guess makes a write fail instead of losing it.

// fileName matches the names that are taken for files if they do not exist, such as app.conf and Caddyfile.
var fileName = regexp.MustCompile(`(?i)[^.]\.[a-z]{2,10}$|[a-z]file$|^\.env`)

// isWritableDir reports whether a mount is a relative directory without :ro.
func (c *converter) isWritableDir(v types.ServiceVolumeConfig) bool {
	if v.Type != types.VolumeTypeBind || v.ReadOnly || filepath.IsAbs(v.Source) {
		return false
	}
	info, err := os.Stat(c.local(v.Source))
	if errors.Is(err, fs.ErrNotExist) { // Docker would create a directory
		return !fileName.MatchString(filepath.Base(v.Source)) && (v.Bind == nil || bool(v.Bind.CreateHostPath))
	}
	return err != nil || info.IsDir()
}

// writableDirs returns the directories that are mounted without :ro, each with one service that does so.
func (c *converter) writableDirs() map[string]string {
	dirs := map[string]string{}
	for _, s := range c.services {
		for _, v := range s.config.Volumes {
			if c.isWritableDir(v) {
				dirs[filepath.Clean(v.Source)] = s.Name
			}
		}
	}
	return dirs
}

func volumeOfDir(source string) string { return cmp.Or(slug(source), "project") }

// isSource reports whether a writable directory is uploaded. One that already is a volume stays one.
func (c *converter) isSource(dir string) bool {
	name := volumeOfDir(dir)
	isVolume := slices.Contains(c.known.Volumes, sup.ChildID(name)) && !c.mountsNamed(name)
	return !isVolume && c.unfit[dir] == nil && c.checkoutOf(c.local(dir)).tracked
}

// mountsNamed reports whether a service mounts the named volume.
func (c *converter) mountsNamed(name string) bool {
	return slices.ContainsFunc(c.services, func(s *service) bool {
		return slices.ContainsFunc(s.config.Volumes, func(v types.ServiceVolumeConfig) bool {
			return v.Type == types.VolumeTypeVolume && v.Source == name
		})
	})
}

// within returns the relative path of inner if it lies below outer.
func within(outer, inner string) (string, bool) {
	name, err := filepath.Rel(outer, inner)
	return name, err == nil && name != "." && filepath.IsLocal(name)
}

// mountRelative converts a path of the client.
func (s *service) mountRelative(at entry, v types.ServiceVolumeConfig) {
	source, writable := filepath.Clean(v.Source), s.writableDirs()
	info, err := os.Stat(s.local(source))
	for _, outer := range sortedKeys(writable) {
		if _, inside := within(outer, source); inside && (err != nil || info.IsDir()) && !s.isSource(outer) {
			s.refuse(at, "%s is inside %s, which %s writes to, but each would become a volume of its own; mount only one of them, or add :ro%s",
				v.Source, asWritten(outer), writable[outer], s.whyUnfit(outer))
			return
		}
	}
	switch {
	case writable[source] == "":
		if !v.ReadOnly && err == nil {
			s.warn(at, "%s is uploaded and mounted read-only; if %s writes to it, put it in a volume", v.Source, s.Name)
		}
		s.upload(at, source, v.Target, "")
	case s.isSource(source):
		s.sourceDirs = append(s.sourceDirs, v) // it needs to know the other mounts
	default:
		s.mountData(at, v)
	}
}

// asWritten returns a clean relative path in the form that a Compose file needs.
func asWritten(dir string) string {
	if dir == "." || !filepath.IsLocal(dir) {
		return dir
	}
	return "./" + dir
}

func (c *converter) whyUnfit(dir string) string {
	if c.unfit[dir] == nil {
		return ""
	}
	return fmt.Sprintf(" (Git tracks %s, but it cannot be uploaded: %s)", asWritten(dir), c.unfit[dir])
}

// mountData mounts a directory as a volume.
func (s *service) mountData(at entry, v types.ServiceVolumeConfig) {
	source := filepath.Clean(v.Source)
	name := volumeOfDir(source)
	if hasContent(s.local(source)) {
		s.advise(at, "local changes to %s are not deployed, because a service can write to it and it is the volume %s; "+
			"add :ro to deploy them, or use a named volume", v.Source, name)
		s.expect(at, name, "%s has files, but would become the new, empty volume %s; add :ro to upload them, or copy them with "+
			"`tar -cC %s . | supnode volumes import %s/%[2]s NODE`%[5]s", v.Source, name, s.local(source), s.Result.Name, s.whyUnfit(source))
	} else if entries, _ := os.ReadDir(s.local(source)); len(entries) > 0 {
		s.Notes = append(s.Notes, fmt.Sprintf("%s has only placeholders, so %s gets the volume %s without them; add :ro to upload them", v.Source, s.Name, name))
	}
	s.mountVolume(at, name, "the directory "+source, v.Target, v.ReadOnly)
}

// hasContent reports whether a directory may hold anything but placeholders. Subdirectories count, because a
// program may expect them.
func hasContent(dir string) bool {
	entries, err := os.ReadDir(dir)
	return err != nil && !errors.Is(err, fs.ErrNotExist) || slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		return e.IsDir() || !placeholder.MatchString(e.Name())
	})
}

// mountSource uploads a directory for which isSource is true. If that fails, Convert tries it as a volume.
func (s *service) mountSource(v types.ServiceVolumeConfig) {
	at, source := s.item(v.Target, s.path("volumes")...), filepath.Clean(v.Source)
	local := s.local(source)
	if !v.ReadOnly {
		s.advise(at, "%s is uploaded and mounted read-only, because Git tracks its files; if %s writes to it, mount a named volume "+
			"at the path that it writes to", v.Source, s.Name)
	}
	m := bundle.Mount{Points: s.pointsBelow(v.Target)}
	m.Omit = s.omissions(at, source, m.Points)
	err := s.mountPrivate(at, v, m, s.secretsIn(local))
	var packed *bundle.Source
	if err == nil {
		packed, err = bundle.OpenMount(local, m)
	}
	if private, ok := errors.AsType[*bundle.PrivateError](err); ok && s.mountPrivate(at, v, m, private.Names) == nil {
		packed, err = bundle.OpenMount(local, m)
	}
	if err == nil {
		from := source
		if len(m.Omit)+len(m.Points) > 0 {
			from = s.addSource(packed)
		}
		err = s.mountPacked(packed, from, v.Target)
	}
	// The node would start a relative program from the bundle's own path, which lacks the mounts below the target.
	if e := s.config.Entrypoint; s.hasBundle && len(e) > 0 && strings.Contains(e[0], "/") && !path.IsAbs(e[0]) {
		s.child.put("command", path.Join(s.config.WorkingDir, e[0]))
	}
	switch {
	case err != nil && s.inactive:
		s.refuse(at, "%s", err)
	case err != nil:
		s.unfit[source] = err
	}
}

// pointsBelow returns the service's other mounts below a path, as in bundle.Mount.
func (s *service) pointsBelow(target string) map[string]bool {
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
		if name, inside := within(target, other); inside {
			points[name] = !slices.Contains(s.fileTargets, path.Clean(other))
		}
	}
	return points
}

// omissions returns what is left out of a source directory: whatever Git ignores, the directories that are
// volumes, and the Compose files, which can hold passwords and whose edits must not restart every service.
func (s *service) omissions(at entry, source string, points map[string]bool) map[string]bool {
	local, omit := s.local(source), map[string]bool{}
	for _, doc := range s.docs {
		if name, inside := within(absolute(local), absolute(doc.file)); inside {
			omit[name] = true
		}
	}
	for _, dir := range sortedKeys(s.writableDirs()) {
		if name, inside := within(source, dir); inside && !s.isSource(dir) {
			omit[name] = true
			if !points[name] {
				s.advise(at, "%s does not see %s through %s, because it is a volume; mount it there too if it is needed", s.Name, asWritten(dir), asWritten(source))
			}
		}
	}
	var missed []string
	for _, name := range s.checkoutOf(local).ignored {
		if _, mounted := points[name]; !mounted && !omit[name] && !placeholder.MatchString(filepath.Base(name)) {
			missed = append(missed, name)
		}
		omit[name] = true
	}
	const shown = 8
	if len(missed) > shown {
		missed = append(missed[:shown], fmt.Sprintf("and %d more", len(missed)-shown))
	}
	if len(missed) > 0 {
		s.advise(at, "%s is uploaded without what Git ignores (%s); mount those paths separately, or add :ro to upload everything",
			asWritten(source), strings.Join(missed, ", "))
	}
	return omit
}

func absolute(name string) string {
	name, _ = filepath.Abs(name) // Load has found the working directory
	return name
}

// secretsIn returns the files in a directory from which the project takes variables or secrets.
func (s *service) secretsIn(dir string) (names []string) {
	files := slices.Clone(s.envFiles)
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
		if name, inside := within(absolute(dir), absolute(file)); inside && err == nil && info.Mode().IsRegular() {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// mountPrivate mounts files of a source directory as secrets, and adds them to the points of m.
func (s *service) mountPrivate(at entry, v types.ServiceVolumeConfig, m bundle.Mount, names []string) error {
	for _, name := range names {
		if m.Hides(name) {
			continue
		}
		if len(s.files) >= sup.MaxFiles/2 {
			return errors.New("it has too many private files")
		}
		file := filepath.Join(v.Source, name)
		info, statErr := os.Stat(s.local(file))
		value, err := readSecret(s.local(file))
		if err := cmp.Or(statErr, err); err != nil {
			return err
		}
		s.mountFile(path.Join(v.Target, name), s.secretFile(at, file, fmt.Sprintf("%04o", info.Mode().Perm()), value))
		m.Points[name] = false
	}
	return nil
}
