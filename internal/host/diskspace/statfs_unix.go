//go:build unix

package diskspace

import "golang.org/x/sys/unix"

func statfs(dir string) (Usage, error) {
	var st unix.Statfs_t
	err := unix.Statfs(dir, &st)
	block := int64(st.Bsize)
	return Usage{int64(st.Bavail) * block, int64(st.Blocks) * block, int64(st.Ffree), int64(st.Files), int64(st.Bfree) * block}, err
}
