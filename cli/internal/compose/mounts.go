package compose

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/supnode/supnode/cli/internal/compose/cause"
	"github.com/supnode/supnode/cli/internal/compose/classify"
	"github.com/supnode/supnode/cli/internal/compose/keys"
	"github.com/supnode/supnode/cli/internal/compose/localdir"
	"github.com/supnode/supnode/internal/manifest/yamlfile"
	sup "github.com/supnode/supnode/supervisor"
)

// ExpectedVolume is a volume that must not start empty.
type ExpectedVolume struct {
	Name    sup.ChildID
	Missing *yamlfile.Error // the refusal if the cluster lacks it
}

func (s *service) convertMounts() {
	for _, e := range s.Scalars(s.path("volumes")...) {
		source, _, _ := strings.Cut(s.Text(e), ":")
		isExpanded := !slices.ContainsFunc(s.config.Volumes, func(v types.ServiceVolumeConfig) bool { return v.Source == source })
		if strings.HasPrefix(source, "~") && isExpanded { // as compose-go does in included files
			s.refuse(e, homeRefusal)
		}
	}
	s.tmpfs = slices.Clone(s.config.Tmpfs)
	scratch := classify.Strings(s.extra["scratch"])
	hasOwnFiles := s.extra["files"] != nil || s.extra["bundle"] != nil // they need their variables
	s.mountsOnly = !hasOwnFiles && !s.known.Legacy && !s.known.Version11
	for _, v := range s.config.Volumes {
		at := s.Item(v.Target, s.path("volumes")...)
		switch {
		case v.Type == types.VolumeTypeTmpfs:
			s.mountTmpfs(v)
		case v.Type == types.VolumeTypeVolume && !v.ReadOnly && s.isOwnTmpfs(v.Source):
			s.tmpfs = append(s.tmpfs, v.Target+":mode=1777")
		case v.Type == types.VolumeTypeVolume && v.Source != "":
			s.mountNamed(at, v)
		case v.Type == types.VolumeTypeVolume && slices.Contains(scratch, v.Target):
		case v.Type == types.VolumeTypeVolume && !s.keepsAnonymous():
			s.warn(at,
				"%s of %s is not kept when a container exits, because the service has replicas or runs to completion",
				v.Target, s.Name)
		case v.Type == types.VolumeTypeVolume:
			s.mountAnonymous(at, v.Target, v.ReadOnly)
		case v.Type != types.VolumeTypeBind:
			s.refuse(at, "a mount of type %.40q is not supported; use volume, bind or tmpfs", v.Type)
		case strings.HasPrefix(v.Source, "~"):
			s.mountFromHome(at, v)
		case filepath.IsAbs(v.Source):
			s.mountHostPath(at, v)
		default:
			s.mountRelative(at, v)
		}
	}
	if slices.ContainsFunc(s.config.Volumes, s.staysWithHostPath) {
		s.mountVolume(s.place("volumes"), hostPathsVolume, hostPathsOrigin, "/.supnode-"+hostPathsVolume, true)
	}
	s.convertFiles()
	for _, dir := range s.sourceDirs {
		dir.convert()
	}
	uncovered := s.image.Uncovered(sup.ExecArgs{Volumes: s.mounts, Tmpfs: slices.Concat(s.tmpfs, scratch)})
	if s.keepsAnonymous() {
		for _, target := range uncovered {
			s.mountAnonymous(s.place("image"), target, false)
		}
	} else if s.inactive && !s.known.Version12 { // it runs only as a one-off command
		s.child.set("scratch", slices.DeleteFunc(uncovered, func(path string) bool { return path == "/" }))
	}
	for i := 0; i < len(s.files) && !s.mountsOnly && !s.known.Version12; i++ { // otherwise mounts_only says so
		s.files[i].value = append(s.files[i].value.(object), field{"expand", false})
	}
	s.child.set("shared_paths", s.sharedPaths)
	s.child.set("files", s.files)
	s.child.set("mounts_only", (len(s.files) > 0 || s.hasBundle) && s.mountsOnly)
	s.child.set("volumes", s.mounts)
	s.child.set("tmpfs", s.tmpfs)
}

const homeRefusal = "~ is a directory of this machine, not of the nodes, so only small files in it are uploaded; " +
	"use a named volume, or a relative or absolute path"

// mountFromHome uploads a file of the user's home directory as a secret, because most of those hold credentials.
func (s *service) mountFromHome(at entry, v types.ServiceVolumeConfig) {
	value, mode, err := localdir.ReadFromHome(s.Project.config.Environment["HOME"], v.Source)
	if err != nil {
		s.blame(cause.Mount, v.Target)
		s.refuse(at, homeRefusal)
		return
	}
	s.advise(at, "%s is uploaded from this machine as a secret, and mounted read-only", v.Source)
	s.mountFile(v.Target, s.secretFile(at, v.Source, fmt.Sprintf("%04o", mode), value))
}

// keepsAnonymous reports whether anonymous volumes get names. Replicas cannot have named volumes, and a
// migration that uses the image of its database should not be tied to a node.
func (s *service) keepsAnonymous() bool {
	return !s.isReplicated() && !s.mustComplete() && !s.isScheduled()
}

// mountVolume mounts a named volume. origin says what it stands for, so that no two things share a name.
func (s *service) mountVolume(at entry, name, origin, target string, readOnly bool) {
	switch other := cmp.Or(s.origins[name], origin); {
	case other != origin:
		s.refuse(at, "%s and %s would both be the volume %s; rename one of them", other, origin, name)
	case !sup.ChildID(name).Valid():
		s.refuse(at, "%.200q cannot be the name of a volume; use a named volume with up to 128 letters, digits, _ and -", name)
	case s.isReplicated():
		s.blame(cause.Replicas, "")
		s.refuse(at,
			"%s has replicas, but %s is on one node; run one replica, or mount shared storage by its absolute path",
			s.Name, origin)
	}
	s.origins[name] = origin
	s.mount(name, target, readOnly)
}

func (s *service) mountNamed(at entry, v types.ServiceVolumeConfig) {
	s.declared("volumes", v.Source)
	if len(s.Find("volumes", v.Source)) == 0 {
		s.warn(at, "volume %s is not declared under volumes, which docker compose requires", v.Source)
	}
	declared := s.Project.config.Volumes[v.Source]
	inDocker := cmp.Or(declared.Name, s.Result.Name+"_"+v.Source) // it decides which mounts share their data
	name := strings.TrimPrefix(inDocker, s.Result.Name+"_")
	if declared.Driver != "" && declared.Driver != "local" {
		s.blame(cause.VolumeDriver, v.Source)
		s.refuse(s.At("volumes", v.Source, "driver"), "the volume driver %.40q is not supported: %s",
			declared.Driver, keys.Rules["volumes.*.driver_opts"].Reason)
	}
	if declared.External {
		s.expect(s.At("volumes", v.Source, "external"), name,
			"the external volume %s does not exist; create it with `supnode volumes import %s/%[1]s NODE ARCHIVE`",
			name, s.Result.Name)
	}
	s.mountVolume(at, name, "the volume "+inDocker, v.Target, v.ReadOnly)
}

// isOwnTmpfs reports whether a named volume is plain memory that only one container mounts. Docker, too,
// discards its content when that container stops.
func (s *service) isOwnTmpfs(name string) bool {
	mounts := 0
	for _, other := range s.Project.config.AllServices() {
		for _, v := range other.Volumes {
			if v.Source == name {
				mounts++
			}
		}
	}
	v := s.Project.config.Volumes[name]
	return v.DriverOpts["type"] == "tmpfs" && v.DriverOpts["o"] == "" && cmp.Or(v.Driver, "local") == "local" &&
		mounts == 1 && !s.isReplicated() && !s.isScheduled() && !s.accepts("driver_opts")
}

func (s *service) expect(at entry, name, format string, args ...any) {
	if !slices.ContainsFunc(s.Volumes, func(v ExpectedVolume) bool { return string(v.Name) == name }) {
		s.Volumes = append(s.Volumes, ExpectedVolume{sup.ChildID(name), at.Error(fmt.Sprintf(format, args...))})
	}
}

func (s *service) mountAnonymous(at entry, target string, readOnly bool) {
	s.mountVolume(at, s.Name+"-"+slug(target), target+" of "+s.Name, target, readOnly)
}

var notInName = regexp.MustCompile(`[^\w.-]+`)

// slug makes a name from a path.
func slug(path string) string { return strings.Trim(notInName.ReplaceAllString(path, "-"), ".-") }
