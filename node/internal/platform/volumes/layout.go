package volumes

import (
	"bufio"
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
)

// A database that does not find its files creates new ones and becomes ready. An archive must therefore have
// its files where the volume has them, or no child may start on it.

// PostgresMarker is a file in every data directory of PostgreSQL.
const PostgresMarker = "PG_VERSION"

// databaseMarkers identify the data directories of PostgreSQL, MySQL or MariaDB, and MongoDB.
var databaseMarkers = []string{PostgresMarker, "ibdata1", "WiredTiger"}

// maxSearched bounds the directories in which findDatabases looks, and the entries that are read of each.
const maxSearched = 256

// Layout says what an archive must have in common with its volume.
type Layout struct {
	// Markers are files of which the archive needs one. By default, they are those of the volume's databases.
	Markers []string `cbor:"1,keyasint,omitempty"`
	// CompareNames requires a common name if there are no markers. It suits only the archive of a command.
	CompareNames bool `cbor:"2,keyasint,omitempty"`
}

// compare explains how an archive of the directory under differs from the volume in dir, or returns "". has
// reports whether the archive contains a path. dir is "" if the volume is not available.
func (l Layout) compare(dir, under string, has func(path string) bool) string {
	markers := l.Markers
	var names []string
	if root, err := os.OpenRoot(dir); err == nil {
		defer root.Close()
		if len(markers) == 0 {
			markers = findDatabases(root)
		}
		for _, e := range firstEntries(root, under) {
			names = append(names, filepath.Join(under, e.Name()))
		}
	}
	allNamesKnown := len(names) > 0 && len(names) < maxSearched
	switch {
	case slices.ContainsFunc(markers, has):
	case len(markers) > 0:
		return fmt.Sprintf("it lacks the database's file %.200q", markers[0])
	case l.CompareNames && allNamesKnown && !slices.ContainsFunc(names, has):
		return fmt.Sprintf("it has none of the volume's files, such as %.200q", slices.Min(names))
	}
	return ""
}

// compareCopy is compare for an archive that has been unpacked in restored.
func (l Layout) compareCopy(dir, restored string) string {
	return l.compare(dir, ".", func(path string) bool { return mayHave(restored, path) })
}

// mayHave reports whether a path exists in dir, or leads through a link that only a container can follow.
func mayHave(dir, path string) bool {
	root, err := os.OpenRoot(dir)
	if err == nil {
		defer root.Close()
		_, err = root.Lstat(path)
	}
	return !os.IsNotExist(err)
}

// findDatabases returns the markers of the databases near the top of a volume.
func findDatabases(root *os.Root) (markers []string) {
	dirs := []string{"."}
	for i := 0; i < len(dirs); i++ {
		found := slices.IndexFunc(databaseMarkers, func(name string) bool { return exists(root, dirs[i], name) })
		if found >= 0 {
			markers = append(markers, filepath.Join(dirs[i], databaseMarkers[found]))
			continue
		}
		for _, e := range firstEntries(root, dirs[i]) {
			if e.IsDir() && len(dirs) < maxSearched {
				dirs = append(dirs, filepath.Join(dirs[i], e.Name()))
			}
		}
	}
	return markers
}

func exists(root *os.Root, elements ...string) bool {
	_, err := root.Lstat(filepath.Join(elements...))
	return err == nil
}

// firstEntries ignores errors, because directories come and go while a child runs.
func firstEntries(root *os.Root, dir string) []os.DirEntry {
	f, err := root.OpenFile(dir, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		return nil
	}
	defer f.Close()
	entries, _ := f.ReadDir(maxSearched)
	return entries
}

// isPacked reports whether an archive was made from a volume's directory, and not by a command.
func isPacked(archive *bufio.Reader) bool {
	start, _ := archive.Peek(archive.Size()) // it may be shorter
	return bytes.Contains(start, []byte(checksumFollows))
}
