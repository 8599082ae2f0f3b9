//go:build linux

package apptmp

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// TouchSockets renews the times of the sockets that apps have bound in their copies of dirs. systemd spares a live
// socket only at the path that it was bound to, and would delete these after some days without a connection.
func TouchSockets(dirs []string) error {
	sockets, err := os.ReadFile("/proc/net/unix")
	for _, dir := range dirs {
		var names []string
		for line := range strings.Lines(string(sockets)) { // the path ends the line
			if _, name, found := strings.Cut(line, " "+dir+"/"); found {
				names = append(names, strings.TrimSuffix(name, "\n"))
			}
		}
		names = slices.Compact(slices.Sorted(slices.Values(names))) // each accepted connection repeats the path
		parent := filepath.Join(dir, parentName)
		if stat := new(unix.Stat_t); len(names) == 0 || unix.Lstat(parent, stat) != nil || int(stat.Uid) != os.Geteuid() {
			continue // anyone may have taken the parent's name
		}
		apps, _ := os.ReadDir(parent) // the host may just have deleted it
		for _, app := range apps {
			touchSocketsIn(filepath.Join(parent, app.Name()), names)
		}
	}
	return err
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
