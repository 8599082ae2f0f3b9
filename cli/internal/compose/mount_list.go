package compose

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/supnode/supnode/internal/bundle"
	sup "github.com/supnode/supnode/supervisor"
)

// mountList collects the mounts of a child, and the files behind them.
type mountList struct {
	mounts      []string
	tmpfs       []string
	sharedPaths []string
	files       object
	fileTargets []string       // the mounts that are not directories
	uploaded    bundle.Summary // the total of the directories in files
	hasBundle   bool
	mountsOnly  bool // the files and the bundle serve only the mounts
}

func (l *mountList) hasVolume() bool {
	return slices.ContainsFunc(l.mounts, func(m string) bool { return sup.ParseMount(m).Volume != "" })
}

func (l *mountList) mount(source, target string, readOnly bool) {
	if readOnly {
		target += ":ro"
	}
	l.mounts = append(l.mounts, source+":"+target)
}

// unusedName returns a name in the child's files.
func (l *mountList) unusedName(name string) string {
	for slices.ContainsFunc(l.files, func(f field) bool { return strings.HasPrefix(f.name+"/", name+"/") }) {
		name += "_"
	}
	return name
}

// mountName mounts a new name in the child's files, and returns it.
func (l *mountList) mountName(name, target string) string {
	name = l.unusedName(name)
	l.mount(sup.FilesDir+"/"+name, target, true)
	return name
}

func (l *mountList) mountFile(target string, file object) {
	l.fileTargets = append(l.fileTargets, path.Clean(target))
	l.files.put(l.mountName(slug(target), target), file)
}

// A bundle cannot be empty, so that of a directory without files holds emptyDir.
const emptyDir = "empty"

var emptyLayout = bundle.Mount{Points: map[string]bool{emptyDir: true}}

// mountEmpty mounts a directory without files, given the digest of a bundle with emptyLayout.
func (l *mountList) mountEmpty(digest, target string) {
	name := l.unusedName(slug(target))
	l.files.put(name, object{{"from", digest}})
	l.mount(path.Join(sup.FilesDir, name, emptyDir), target, true)
}

func (l *mountList) mountTmpfs(v types.ServiceVolumeConfig) {
	var options []string
	if v.Tmpfs != nil && v.Tmpfs.Size > 0 {
		options = append(options, fmt.Sprint("size=", int64(v.Tmpfs.Size)))
	}
	if v.Tmpfs != nil && v.Tmpfs.Mode > 0 {
		options = append(options, fmt.Sprintf("mode=%04o", v.Tmpfs.Mode&0o7777))
	}
	if v.ReadOnly {
		options = append(options, "ro")
	}
	l.tmpfs = append(l.tmpfs, strings.TrimSuffix(v.Target+":"+strings.Join(options, ","), ":"))
}
