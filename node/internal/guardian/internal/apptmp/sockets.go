//go:build linux

package apptmp

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/procfs"
)

// TouchSockets renews the times of the sockets that apps have bound in their copies of dirs. systemd spares a live
// socket only at the path that it was bound to, and would delete these after some days without a connection.
func TouchSockets(dirs []string) error {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return err
	}
	sockets, err := proc.NetUNIX()
	if err != nil {
		return err
	}
	for _, dir := range dirs {
		var names []string
		for _, s := range sockets.Rows {
			if name, ok := strings.CutPrefix(s.Path, dir+"/"); ok {
				names = append(names, name)
			}
		}
		names = slices.Compact(slices.Sorted(slices.Values(names))) // each accepted connection repeats the path
		apps, _ := os.ReadDir(filepath.Join(dir, parentName))       // it may not exist yet
		for _, app := range apps {
			touchSocketsIn(filepath.Join(dir, parentName, app.Name()), names)
		}
	}
	return nil
}

func touchSocketsIn(dir string, names []string) {
	root, err := os.OpenRoot(dir)
	if err != nil { // it was empty, and has been removed
		return
	}
	defer root.Close()
	now := time.Now()
	for _, name := range names {
		if info, err := root.Lstat(name); err == nil && info.Mode().Type() == fs.ModeSocket {
			_ = root.Chtimes(name, now, now) // the app may just have removed it
		}
	}
}
