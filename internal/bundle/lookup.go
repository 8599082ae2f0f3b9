package bundle

import (
	"archive/tar"
	"io"
	"path"
	"strings"
)

// Lacks reports whether the source certainly has no entry at a relative path. A path through a link
// may lead anywhere, so it counts as present.
func (s *Source) Lacks(name string) bool {
	name, found := path.Clean(name), false
	err := s.walk(func(h *tar.Header, _ io.Reader) error {
		entry := path.Clean(h.Name)
		found = found || entry == name || h.Typeflag == tar.TypeSymlink && strings.HasPrefix(name, entry+"/")
		return nil
	})
	return err == nil && !found
}
