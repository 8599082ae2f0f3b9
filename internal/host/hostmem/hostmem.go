// Package hostmem finds how much memory this process and its children can use.
package hostmem

import (
	"io/fs"
	"os"
	"path"
	"strconv"
	"strings"
)

// Limit returns the host's memory in bytes, or the lowest limit of this process's cgroups if that is
// less. It returns 0 without /proc.
func Limit() int64 { return limit(os.DirFS("/")) }

func limit(root fs.FS) (bytes int64) {
	info, _ := fs.ReadFile(root, "proc/meminfo")
	if f := strings.Fields(string(info)); len(f) > 1 { // MemTotal: N kB
		total, _ := strconv.ParseInt(f[1], 10, 64)
		bytes = total << 10
	}
	cgroups, _ := fs.ReadFile(root, "proc/self/cgroup")
	for line := range strings.Lines(string(cgroups)) {
		f := strings.SplitN(strings.TrimSpace(line), ":", 3) // hierarchy, controllers, path
		if len(f) < 3 || f[1] != "" && f[1] != "memory" {
			continue
		}
		file := "memory.max"
		if f[1] == "memory" { // cgroup v1
			file = "memory.limit_in_bytes"
		}
		for dir := path.Clean("/" + f[2]); ; dir = path.Dir(dir) {
			text, _ := fs.ReadFile(root, path.Join("sys/fs/cgroup", f[1], dir, file))
			if n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil {
				bytes = min(bytes, n)
			}
			if dir == "/" {
				break
			}
		}
	}
	return bytes
}
