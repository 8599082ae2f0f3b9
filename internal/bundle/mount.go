package bundle

import (
	"archive/tar"
	"maps"
	"path"
	"slices"
	"strings"
)

// Mount describes how a directory differs from its bundle when it is mounted read-only. All paths are relative
// to the directory.
type Mount struct {
	Omit map[string]bool
	// Points holds the paths at which other things are mounted, and whether each is a directory. They are empty in
	// the bundle, and must exist because nothing can be created in a read-only mount.
	Points map[string]bool
}

// Hides reports whether the content of a path is left out of the bundle.
func (m Mount) Hides(name string) bool {
	for ; name != "."; name = path.Dir(name) {
		if _, covered := m.Points[name]; covered || m.Omit[name] {
			return true
		}
	}
	return false
}

// OpenMount is like Open for a directory that is mounted.
func OpenMount(dir string, m Mount) (*Source, error) { return openDir(dir, nil, m) }

// OpenPoints is like OpenMount for a directory that does not exist. The bundle has only the mount points.
func OpenPoints(dir string, m Mount) (s *Source, err error) {
	s = &Source{Path: dir, walk: m.withPoints(func(visitor) error { return nil })}
	s.Summary, err = summarize(s.walk, nil)
	return s, err
}

// withPoints returns a walker that visits the mount points after the entries of walk.
func (m Mount) withPoints(walk walker) walker {
	return func(visit visitor) error {
		if err := walk(visit); err != nil {
			return err
		}
		for _, name := range slices.Sorted(maps.Keys(m.Points)) {
			h := &tar.Header{Typeflag: tar.TypeReg, Name: name}
			if m.Points[name] {
				h.Typeflag = tar.TypeDir
			}
			if err := visit(h, strings.NewReader("")); err != nil {
				return err
			}
		}
		return nil
	}
}
