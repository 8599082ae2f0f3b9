package localdir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
)

// placeholder matches the files that only keep a directory in a repository, or describe it.
var placeholder = regexp.MustCompile(
	`(?i)^(\.(git-?|hg)?keep(me)?|\.?placeholder|\.empty|\.git(ignore|attributes)|\.DS_Store|readme(\.(md|txt|rst))?)$`)

// IsPlaceholder reports whether a path names such a file.
func IsPlaceholder(name string) bool { return placeholder.MatchString(filepath.Base(name)) }

var fileName = regexp.MustCompile(`(?i)[^.]\.[a-z]{2,10}$|[a-z]file$|^\.env`)

// LooksLikeFile reports whether a path that does not exist is taken for a file, as app.conf and Caddyfile are.
func LooksLikeFile(name string) bool { return fileName.MatchString(filepath.Base(name)) }

// AsWritten returns a clean relative path in the form that a Compose file needs.
func AsWritten(dir string) string {
	if dir == "." || !filepath.IsLocal(dir) {
		return dir
	}
	return "./" + dir
}

// HasContent reports whether a directory may hold anything but placeholders. Subdirectories count, because a
// program may expect them.
func HasContent(dir string) bool {
	entries, err := os.ReadDir(dir)
	return err != nil && !errors.Is(err, fs.ErrNotExist) || slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		return e.IsDir() || !placeholder.MatchString(e.Name())
	})
}

// Within returns the relative path of inner if it lies below outer.
func Within(outer, inner string) (string, bool) {
	name, err := filepath.Rel(outer, inner)
	return name, err == nil && name != "." && filepath.IsLocal(name)
}

// Absolute is filepath.Abs for callers that have found the working directory.
func Absolute(name string) string {
	name, _ = filepath.Abs(name)
	return name
}
