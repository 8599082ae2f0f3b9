package buildflags

import (
	"path/filepath"
	"strings"

	"github.com/supnode/supnode/internal/bundle"
)

// CheckContexts returns an error if the image could contain the keys of a cluster. builder is the path of docker or
// podman, and args come from Of.
func CheckContexts(builder string, args []string) error {
	names := []string{".dockerignore"}
	if filepath.Base(builder) == "podman" {
		names = []string{".containerignore", ".dockerignore"}
	}
	withSuffixes := func(prefix string) (files []string) {
		for _, name := range names {
			files = append(files, prefix+name)
		}
		return files
	}
	check := func(dir string, first ...string) error {
		if !filepath.IsAbs(dir) { // it is remote
			return nil
		}
		return bundle.CheckBuildContext(dir, append(first, withSuffixes(dir+string(filepath.Separator))...)...)
	}
	var ofDockerfile []string
	for _, arg := range args {
		if file, ok := strings.CutPrefix(arg, "--file="); ok && filepath.IsAbs(file) {
			ofDockerfile = withSuffixes(file)
		} else if context, ok := strings.CutPrefix(arg, "--build-context="); ok {
			_, dir, _ := strings.Cut(context, "=")
			if err := check(dir); err != nil {
				return err
			}
		}
	}
	return check(args[len(args)-1], ofDockerfile...)
}
