package bundle

import (
	"archive/tar"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// listingSuffix marks the file beside a tree that lists its entries, so that missing ones can be
// found without the archive. Each record is a kind, a size, a space, a name and a NUL byte.
const listingSuffix = ".entries"

func appendRecord(listing []byte, h *tar.Header) []byte {
	kind := kindFile
	if h.Mode&0o111 != 0 {
		kind = kindExecutable
	}
	return fmt.Appendf(listing, "%c%d %s\x00", kind, h.Size, h.Name)
}

// eachDamaged calls found for the entries that a tree has lost, parents first. Commands that run as
// root or as supnode's user can rewrite files, such as caches of bytecode, so only a file that is
// missing or emptied, or a program that has changed its size or mode, counts as lost.
func eachDamaged(dir string, listing []byte, found func(name string) error) error {
	for record := range strings.SplitSeq(strings.TrimSuffix(string(listing), "\x00"), "\x00") {
		head, name, ok := strings.Cut(record, " ")
		size, err := strconv.ParseInt(head[min(1, len(head)):], 10, 64)
		if !ok || err != nil {
			return errors.New("the list of its files is damaged")
		}
		info, err := os.Lstat(filepath.Join(dir, name))
		if err == nil && (size == 0 || info.Size() > 0 && (head[0] != kindExecutable || info.Size() == size && info.Mode()&0o111 != 0)) {
			continue
		}
		if err := found(name); err != nil {
			return err
		}
	}
	return nil
}
