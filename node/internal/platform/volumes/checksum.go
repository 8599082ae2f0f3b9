package volumes

import (
	"archive/tar"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"strings"
)

// An exported archive ends with a second entry for its root, whose PAX comment holds the checksum of all the
// bytes before that entry. The comment of the first entry announces it, so that its loss is noticed too. Other
// programs ignore comments. A global header would do for GNU tar, but bsdtar and Python refuse one at the end.

const (
	commentRecord   = "comment"
	checksumFollows = "supnode volume; the last entry has a checksum"
	checksumPrefix  = "supnode crc32c "
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

var errDamaged = errors.New("the archive does not match its checksum, so it was damaged or edited; " +
	"to import it anyway, extract it with tar and create a new archive")

// checksum sums the bytes of an archive.
type checksum struct {
	crc  uint32
	size int64
}

func (c *checksum) Write(p []byte) (int, error) {
	c.crc, c.size = crc32.Update(c.crc, castagnoli, p), c.size+int64(len(p))
	return len(p), nil
}

// comment returns the checksum as of the end of the current block, whose padding a reader has yet to see.
func (c checksum) comment() string {
	var padding [tarBlock]byte
	return fmt.Sprintf("%s%08x", checksumPrefix, crc32.Update(c.crc, castagnoli, padding[:-c.size&(tarBlock-1)]))
}

// writeChecksum writes the last entry of an archive whose first entry is root.
func writeChecksum(w io.Writer, root tar.Header, sum checksum) error {
	root.PAXRecords = maps.Clone(root.PAXRecords)
	root.PAXRecords[commentRecord] = sum.comment()
	return tar.NewWriter(w).WriteHeader(&root)
}

// verifier checks the checksum of an archive, if it announces one.
type verifier struct {
	checksum
	expected bool
}

// entry inspects a header, before which the sum was before. skip is set for the entry that holds the checksum.
func (v *verifier) entry(h *tar.Header, before checksum) (skip bool, err error) {
	switch comment := h.PAXRecords[commentRecord]; {
	case comment == checksumFollows:
		v.expected = true
	case !strings.HasPrefix(comment, checksumPrefix):
	case comment != before.comment():
		return false, errDamaged
	default:
		v.expected = false
		return true, nil
	}
	return false, nil
}
