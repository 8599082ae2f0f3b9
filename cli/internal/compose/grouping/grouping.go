package grouping

import (
	"cmp"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/compose-spec/compose-go/v2/consts"
	"github.com/compose-spec/compose-go/v2/loader"
	"go.yaml.in/yaml/v4"

	"github.com/supnode/supnode/cli/internal/compose"
	"github.com/supnode/supnode/cli/internal/compose/localdir"
	"github.com/supnode/supnode/cli/internal/compose/vars"
	"github.com/supnode/supnode/internal/textutil/textfile"
)

var standardNames = []string{"compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml"}

// Deployed reports whether the cluster has a project of that name. services are those that it would have.
type Deployed func(name string, services []string) (bool, error)

// Overrides returns the index of the project into which f is merged, or -1 if it begins another.
// firsts holds the first file of each earlier project. deployed is nil if there is no cluster to ask.
func Overrides(f compose.File, firsts []compose.File, deployed Deployed) (int, error) {
	target := len(firsts) - 1
	for i, first := range firsts {
		if dirOf(first) == dirOf(f) {
			return i, nil
		} else if _, inside := localdir.Within(dirOf(first), dirOf(f)); inside {
			target = i
		}
	}
	o := outlineOf(f)
	if target < 0 || !o.isComplete() {
		return target, nil
	}
	sameFileName := slices.ContainsFunc(firsts, func(first compose.File) bool { return filepath.Base(first.Name) == filepath.Base(f.Name) })
	hasStandardFile := slices.ContainsFunc(standardNames, func(name string) bool {
		_, err := os.Stat(filepath.Join(dirOf(f), name))
		return err == nil
	})
	if sameFileName || o.Name != "" || slices.Contains(standardNames, filepath.Base(f.Name)) {
		return -1, nil
	}
	switch info, err := os.Stat(f.Name); {
	case err != nil || !info.Mode().IsRegular(): // a pipe has no directory
		return target, nil
	case hasStandardFile:
		return -1, nil
	case projectName(f) == projectName(firsts[target]): // as in overrides/shop
		return target, nil
	case nameInDotEnv(f) != "":
		return -1, nil
	}
	if deployed != nil {
		if separate, err := deployed(projectName(f), slices.Sorted(maps.Keys(o.Services))); separate || err != nil {
			return -1, err
		}
	}
	return target, nil
}

func dirOf(f compose.File) string { return localdir.Absolute(filepath.Dir(f.Name)) }

// projectName returns the name of the project that would begin with the file.
func projectName(f compose.File) string {
	return cmp.Or(nameInDotEnv(f), outlineOf(f).Name, loader.NormalizeProjectName(filepath.Base(dirOf(f))))
}

func nameInDotEnv(f compose.File) string {
	values, _ := vars.Read(filepath.Join(dirOf(f), ".env"), "") // Load reports errors
	return values[consts.ComposeProjectName]
}

// outline is the part of a file that tells a project from an override.
type outline struct {
	Name     string
	Include  []any
	Services map[string]struct{ Image, Build, Extends any }
}

func outlineOf(f compose.File) (o outline) {
	text, _ := textfile.Text(f.Content)
	_ = yaml.Unmarshal(text, &o) // Load reports errors
	return o
}

// isComplete reports whether a file has services, and says what each of them runs.
func (o outline) isComplete() bool {
	for _, s := range o.Services {
		if s.Image == nil && s.Build == nil && s.Extends == nil {
			return false
		}
	}
	return len(o.Services)+len(o.Include) > 0
}
