package supervisor

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

// holdsNoData matches the host paths that are sockets, devices or settings of the host.
var holdsNoData = regexp.MustCompile(`^/(dev|proc|sys|run|var/run)(/|$)|\.sock(et)?$|^/etc/(localtime|timezone)$|^/tmp/\.X11-unix(/|$)`)

// HostData returns the host paths to which a container may write data, except its SharedPaths.
func (c *ChildSpec) HostData() []string { return c.hostPaths(false) }

// ReadHostData is like HostData for the paths that the container only reads.
func (c *ChildSpec) ReadHostData() []string { return c.hostPaths(true) }

func (c *ChildSpec) hostPaths(readOnly bool) (paths []string) {
	for _, m := range c.Mounts() {
		source := path.Clean(m.HostPath)
		isShared := slices.ContainsFunc(c.SharedPaths, func(dir string) bool { return strings.HasPrefix(source+"/", path.Clean(dir)+"/") })
		if path.IsAbs(source) && m.ReadOnly == readOnly && !isShared && !holdsNoData.MatchString(source) {
			paths = append(paths, source)
		}
	}
	return paths
}

func (v *validator) sharedPaths(at string, c ChildSpec) {
	if len(c.SharedPaths) > MaxVolumes {
		v.add(at+"shared_paths", "too many paths: %d (the limit is %d)", len(c.SharedPaths), MaxVolumes)
		return
	}
	for _, dir := range c.SharedPaths {
		if !path.IsAbs(dir) || path.Clean(dir) == "/" {
			v.add(at+"shared_paths", "%.200q is not the absolute path of a directory on the nodes, such as /mnt/uploads", dir)
		}
	}
}
