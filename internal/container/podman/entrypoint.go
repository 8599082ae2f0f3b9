package podman

import (
	"cmp"
	"context"
	"os"
	"path"
	"slices"
	"strings"

	sup "github.com/supnode/supnode/supervisor"
)

// defaultPath is the PATH of an image that sets none.
const defaultPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// BypassesEntrypoint reports whether the args of a one-off command must replace the entrypoint. That is so
// if they name a program, but the entrypoint is not known to run one because its usual args do not.
func (f *ImageFiles) BypassesEntrypoint(ctx context.Context, a sup.ExecArgs) (bool, error) {
	image, err := inspect(ctx, f.Image.ID)
	search := defaultPath
	for _, entry := range image.Config.Env {
		if value, ok := strings.CutPrefix(entry, "PATH="); ok {
			search = value
		}
	}
	isProgram := func(word string) bool {
		dirs := strings.Split(cmp.Or(a.Env["PATH"], search), ":")
		if path.IsAbs(word) {
			dirs = []string{"/"}
		} else if strings.Contains(word, "/") {
			dirs = []string{cmp.Or(a.Dir, image.Config.WorkingDir)}
		}
		return slices.ContainsFunc(dirs, func(dir string) bool {
			file, failed := f.Resolve(ctx, dir+"/"+word)
			err = cmp.Or(err, failed)
			info, failed := os.Lstat(f.root + file)
			return failed == nil && info.Mode().IsRegular() && info.Mode()&0o111 != 0
		})
	}
	if a.Replaces == "CMD" {
		a.Replaces = first(image.Config.Cmd)
	}
	word := first(a.Args)
	isPath := strings.Contains(word, "/") && word[0] != '-' // it may be on a mount
	bypasses := !isProgram(a.Replaces) && (isPath || isProgram(word))
	return bypasses, err
}
