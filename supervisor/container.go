package supervisor

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

// minShmSize is the size of a page.
const minShmSize = 4 << 10

var (
	hostnameSyntax = regexp.MustCompile(`^\w[\w.-]{0,63}$`)
	tmpfsOption    = regexp.MustCompile(`^(size=\d{1,15}[kKmMgG]?|mode=[0-7]{3,4}|r[ow]|(no)?exec|nosuid|nodev)$`)
)

// execContainer validates the fields that set up the inside of a container.
func (v *validator) execContainer(o *object, a *ExecArgs) {
	if !o.given("image") {
		for _, name := range []string{
			"init", "shm_size", "hostname", "tty", "tmpfs", "read_only", "no_new_privileges", "mounts_only", "networks", "dns",
		} {
			if o.given(name) {
				o.wrong(name, "%s requires image", name)
			}
		}
		return
	}
	if o.given("shm_size") && !o.bad["shm_size"] && a.ShmSize < minShmSize {
		o.wrong("shm_size", "%s is less than %s", a.ShmSize, Size(minShmSize))
	}
	if a.Hostname != "" && !hostnameSyntax.MatchString(a.Hostname) {
		o.wrong("hostname", "%.100q is not a host name; use up to 64 letters, digits, dots, hyphens and underscores", a.Hostname)
	}
	if len(a.Tmpfs) > MaxVolumes {
		o.wrong("tmpfs", "too many mounts: %d (the limit is %d)", len(a.Tmpfs), MaxVolumes)
		return
	}
	for i, mount := range a.Tmpfs {
		target, options, hasOptions := strings.Cut(mount, ":")
		others := ExecArgs{Volumes: a.Volumes, Tmpfs: a.Tmpfs[:i]}
		switch {
		case !path.IsAbs(target) || path.Clean(target) == "/" || strings.Contains(target, "\x00"):
			o.wrong("tmpfs",
				"%.200q is not an absolute path in the container, optionally followed by options such as :size=64m,mode=1777", mount)
		case hasOptions && slices.ContainsFunc(strings.Split(options, ","), func(s string) bool { return !tmpfsOption.MatchString(s) }):
			o.wrong("tmpfs", "%.200q has an invalid option; use size=64m, mode=1777, ro, rw, exec, noexec, nosuid or nodev", mount)
		case slices.Contains(others.MountPoints(), path.Clean(target)):
			o.wrong("tmpfs", "%.200q is mounted twice", target)
		}
	}
}

func (v *validator) scratch(at string, c ChildSpec) {
	if len(c.Scratch) > MaxVolumes {
		v.add(at+"scratch", "too many paths: %d (the limit is %d)", len(c.Scratch), MaxVolumes)
		return
	}
	for _, dir := range c.Scratch {
		if !path.IsAbs(dir) || path.Clean(dir) == "/" || strings.Contains(dir, ":") {
			v.add(at+"scratch", "%.200q is not the absolute path of a directory in the container, such as /var/cache", dir)
		}
	}
}

// healthcheck validates a probe that runs the image's HEALTHCHECK.
func (o *object) healthcheck(set bool) {
	switch {
	case o.bad["healthcheck"]:
	case !set:
		o.wrong("healthcheck", "must be true or omitted")
	case !o.roots.image:
		o.wrong("healthcheck", "healthcheck requires image")
	}
}

// probeKinds adds healthcheck to the fields of which a probe needs exactly one, if it applies.
func (o *object) probeKinds(names ...string) []string {
	if o.roots.image || o.given("healthcheck") {
		return append(names, "healthcheck")
	}
	return names
}

// MountPoints returns the paths in the container at which something is mounted.
func (a ExecArgs) MountPoints() (paths []string) {
	for _, volume := range a.Volumes {
		if parts := strings.Split(volume, ":"); len(parts) > 1 {
			paths = append(paths, path.Clean(parts[1]))
		}
	}
	for _, mount := range a.Tmpfs {
		target, _, _ := strings.Cut(mount, ":")
		paths = append(paths, path.Clean(target))
	}
	return paths
}

// ImageConfig is what an image declares about its containers.
type ImageConfig struct {
	Volumes []string `json:"volumes,omitempty" doc:"The paths that the image declares with VOLUME."`
	// Healthcheck is nil if the image has none.
	Healthcheck *Liveness `json:"healthcheck,omitempty" doc:"The image's HEALTHCHECK as a probe, with Docker's defaults."`
}

// Uncovered returns the image's volumes that are neither at nor below one of a container's mounts.
func (c ImageConfig) Uncovered(a ExecArgs) []string {
	mounts := a.MountPoints()
	return slices.DeleteFunc(slices.Clone(c.Volumes), func(volume string) bool {
		return slices.ContainsFunc(mounts, func(mount string) bool { return strings.HasPrefix(volume+"/", mount+"/") })
	})
}

// ResolvedImage describes an image that a dry run has pulled.
type ResolvedImage struct {
	Image   Image       `json:"image" doc:"The image as an apply records it, with its digest."`
	Config  ImageConfig `json:"config"`
	KeptFor []ChildID   `json:"kept_for,omitempty" doc:"Children that keep this digest, even if its tag has moved." since:"7"`
}
