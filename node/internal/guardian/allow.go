package guardian

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/supnode/supnode/internal/host/fileperm"
)

// Allow lists globs that a command's resolved absolute path must match. An empty list allows
// nothing.
type Allow []string

// Check returns an error for the first invalid glob.
func (a Allow) Check() error {
	for _, glob := range a {
		if !strings.HasPrefix(glob, "/") {
			return fmt.Errorf("exec.allow: %q is not absolute; a glob must begin with /", glob)
		}
		for element := range strings.SplitSeq(glob[1:], "/") {
			if element != "**" && strings.Contains(element, "**") {
				return fmt.Errorf("exec.allow: %q is invalid: ** must be a whole path element, as in /opt/**", glob)
			}
			if _, err := path.Match(element, ""); err != nil {
				return fmt.Errorf("exec.allow: %q: %q has an unclosed bracket or a trailing backslash", glob, element)
			}
		}
	}
	return nil
}

// Permits reports whether a glob matches file. * matches within a path element, ** across elements.
func (a Allow) Permits(file string) bool {
	if !strings.HasPrefix(file, "/") {
		return false
	}
	elements := strings.Split(file[1:], "/")
	for _, glob := range a {
		if strings.HasPrefix(glob, "/") && matches(strings.Split(glob[1:], "/"), elements) {
			return true
		}
	}
	return false
}

// withLinksResolved returns the globs with symbolic links before the first wildcard resolved, so that /bin/*
// covers /usr/bin/* if /bin is a link. Links that other users can change are skipped.
func (a Allow) withLinksResolved() (real Allow) {
	for _, glob := range a {
		elements := strings.Split(glob, "/")
		firstWildcard := slices.IndexFunc(elements, func(e string) bool { return strings.ContainsAny(e, `*?[\`) })
		if firstWildcard < 0 {
			firstWildcard = len(elements)
		}
		if path, ok := resolveTrustedLinks(strings.Join(elements[:firstWildcard], "/")); ok {
			real = append(real, filepath.Join(path, strings.Join(elements[firstWildcard:], "/")))
		}
	}
	return real
}

// maxLinks matches the kernel's symlink limit.
const maxLinks = 40

// resolveTrustedLinks resolves a path. It returns false if the path is missing, has no symlink, or has one that
// other users can change.
func resolveTrustedLinks(path string) (string, bool) {
	real, err := filepath.EvalSymlinks(path)
	if err != nil || real == path {
		return "", false
	}
	// Follow the links one at a time, to check the directory of each.
	at := path
	for range maxLinks {
		link := firstLink(at)
		if link == "" {
			break
		}
		if fileperm.Changeable(filepath.Dir(link)) != "" {
			return "", false
		}
		target, err := os.Readlink(link)
		if err != nil {
			return "", false
		}
		if !filepath.IsAbs(target) {
			target = filepath.Join(filepath.Dir(link), target)
		}
		at = filepath.Join(target, at[len(link):])
	}
	return real, at == real
}

// firstLink returns the shortest prefix of path that is a symbolic link, or "".
func firstLink(path string) string {
	for i := 1; i <= len(path); i++ {
		if i < len(path) && path[i] != '/' {
			continue
		}
		if info, err := os.Lstat(path[:i]); err == nil && info.Mode()&os.ModeSymlink != 0 {
			return path[:i]
		}
	}
	return ""
}

// matches reports whether the elements of a path match those of a glob.
func matches(globs, elements []string) bool {
	for len(globs) > 0 {
		if globs[0] == "**" {
			for skip := range len(elements) + 1 {
				if matches(globs[1:], elements[skip:]) {
					return true
				}
			}
			return false
		}
		if len(elements) == 0 {
			return false
		}
		if ok, err := path.Match(globs[0], elements[0]); err != nil || !ok {
			return false
		}
		globs, elements = globs[1:], elements[1:]
	}
	return len(elements) == 0
}

func (a Allow) String() string {
	if len(a) == 0 {
		return "none"
	}
	return strings.Join(a, ", ")
}

// Deny lists globs of environment variable names that children may not set.
type Deny []string

// Check returns an error for the first invalid glob.
func (d Deny) Check() error {
	for _, glob := range d {
		if _, err := path.Match(glob, ""); err != nil || glob == "" || strings.ContainsAny(glob, "=/") {
			return fmt.Errorf("exec.deny_env: %q is not the name of a variable or a glob such as LD_*", glob)
		}
	}
	return nil
}

// Forbids returns the glob that matches name, or "". Slashes in name are replaced first, because * does
// not match them.
func (d Deny) Forbids(name string) string {
	for _, glob := range d {
		if ok, _ := path.Match(glob, strings.ReplaceAll(name, "/", "_")); ok {
			return glob
		}
	}
	return ""
}

// checkEntries returns an error if a field of a command sets a forbidden variable. An entry is NAME or
// NAME=VALUE.
func (d Deny) checkEntries(field string, entries ...string) error {
	for _, entry := range entries {
		name, _, _ := strings.Cut(entry, "=")
		if glob := d.Forbids(name); glob != "" {
			return fmt.Errorf("%s sets the variable %s, which this node forbids (exec.deny_env: %s); remove it", field, name, glob)
		}
	}
	return nil
}
