package compose

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/supnode/supnode/cli/internal/compose/cause"
	"github.com/supnode/supnode/cli/internal/compose/localdir"
	sup "github.com/supnode/supnode/supervisor"
)

// A relative directory that a service may write to holds either source files, which are uploaded, or data, which
// belongs in a volume. An upload is read-only, so a wrong guess makes a write fail instead of losing it.

// isWritableDir reports whether a mount is a relative directory without :ro.
func (c *converter) isWritableDir(v types.ServiceVolumeConfig) bool {
	if v.Type != types.VolumeTypeBind || v.ReadOnly || filepath.IsAbs(v.Source) {
		return false
	}
	info, err := os.Stat(c.local(v.Source))
	if errors.Is(err, fs.ErrNotExist) { // Docker would create a directory
		return !localdir.LooksLikeFile(v.Source) && (v.Bind == nil || bool(v.Bind.CreateHostPath))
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
	isVolume := c.known.NewVolumes && !c.isUploaded(dir) || slices.Contains(c.known.Volumes, sup.ChildID(name)) && !c.mountsNamed(name)
	return !isVolume && c.unfit[dir] == nil && c.git.Checkout(c.local(dir)).Tracked
}

// isUploaded reports whether the deployed manifest has an upload where a service mounts a directory.
func (c *converter) isUploaded(dir string) bool {
	return slices.ContainsFunc(c.services, func(s *service) bool {
		return slices.ContainsFunc(s.config.Volumes, func(v types.ServiceVolumeConfig) bool {
			return filepath.Clean(v.Source) == dir && slices.Contains(c.known.Uploads[s.Name], filepath.Clean(v.Target))
		})
	})
}

// mountsNamed reports whether a service mounts the named volume.
func (c *converter) mountsNamed(name string) bool {
	return slices.ContainsFunc(c.services, func(s *service) bool {
		return slices.ContainsFunc(s.config.Volumes, func(v types.ServiceVolumeConfig) bool {
			return v.Type == types.VolumeTypeVolume && v.Source == name
		})
	})
}

// mountRelative converts a path of the client.
func (s *service) mountRelative(at entry, v types.ServiceVolumeConfig) {
	source, writable := filepath.Clean(v.Source), s.writableDirs()
	info, err := os.Stat(s.local(source))
	for _, outer := range sortedKeys(writable) {
		if _, inside := localdir.Within(outer, source); inside && (err != nil || info.IsDir()) && !s.isSource(outer) {
			s.blame(cause.Mount, v.Target)
			s.refuse(at,
				"%s is inside %s, which %s writes to, but each would become a volume of its own; mount only one of them, or add :ro%s",
				v.Source, localdir.AsWritten(outer), writable[outer], s.whyUnfit(outer))
			return
		}
	}
	switch {
	case writable[source] == "":
		if !v.ReadOnly && err == nil {
			s.warn(at, "%s is uploaded and mounted read-only; if %s writes to it, put it in a volume", v.Source, s.Name)
		}
		before := len(s.refusals)
		s.upload(at, source, v.Target, "")
		if err != nil && !s.accepts(cause.MissingWord) || len(s.refusals) > before {
			s.blame(cause.Mount, v.Target)
		}
	case s.isSource(source):
		if !v.ReadOnly {
			s.advise(at, "%s is uploaded and mounted read-only, because Git tracks its files; if %s writes to it, mount a named volume "+
				"at the path that it writes to", v.Source, s.Name)
		}
		s.sourceDirs = append(s.sourceDirs, &sourceDir{service: s, written: at, source: source, target: v.Target})
	default:
		s.mountData(at, v)
	}
}

func (c *converter) whyUnfit(dir string) string {
	if err := c.git.Checkout(c.local(dir)).Err; err != nil {
		return fmt.Sprintf(" (%s would be uploaded if Git tracked it, but Git failed: %s)", localdir.AsWritten(dir), err)
	}
	if c.unfit[dir] == nil {
		return ""
	}
	return fmt.Sprintf(" (Git tracks %s, but it cannot be uploaded: %s)", localdir.AsWritten(dir), c.unfit[dir])
}

// mountData mounts a directory as a volume.
func (s *service) mountData(at entry, v types.ServiceVolumeConfig) {
	source := filepath.Clean(v.Source)
	name := volumeOfDir(source)
	if localdir.HasContent(s.local(source)) {
		s.advise(at, "local changes to %s are not deployed, because a service can write to it and it is the volume %s; "+
			"add :ro to deploy them, or use a named volume", v.Source, name)
		s.expect(at, name, "%s has files, but would become the new, empty volume %s; add :ro to upload them, or copy them with "+
			"`tar -cC %s . | supnode volumes import %s/%[2]s NODE`%[5]s",
			v.Source, name, s.local(source), s.Result.Name, s.whyUnfit(source))
	} else if entries, _ := os.ReadDir(s.local(source)); len(entries) > 0 {
		s.Notes = append(s.Notes,
			fmt.Sprintf("%s has only placeholders, so %s gets the volume %s without them; add :ro to upload them",
				v.Source, s.Name, name))
	}
	s.mountVolume(at, name, "the directory "+source, v.Target, v.ReadOnly)
}

// HasWritableDirs reports whether a conversion has met a directory whose mount depends on Known.Volumes.
func (p *Project) HasWritableDirs() bool { return len(p.git) > 0 }
