package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/raft"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// entrySum checksums everything that Raft interprets in an entry. The sum is stored in
// Log.Extensions, which is empty in the entries that old data directories still have.
func entrySum(e *raft.Log) []byte {
	head := make([]byte, 0, 17)
	head = binary.BigEndian.AppendUint64(head, e.Index)
	head = binary.BigEndian.AppendUint64(head, e.Term)
	head = append(head, byte(e.Type))
	return binary.BigEndian.AppendUint32(nil, crc32.Update(crc32.Checksum(head, castagnoli), castagnoli, e.Data))
}

// verifyEntry checks the entry found at index. New entries, and those written by older versions, have
// no checksum yet, so their structure is checked instead.
func verifyEntry(e *raft.Log, index uint64, verifyCommand func([]byte) error) error {
	switch {
	case e.Index != index:
		return fmt.Errorf("it has index %d", e.Index)
	case len(e.Extensions) > 0 && !bytes.Equal(e.Extensions, entrySum(e)):
		return errors.New("checksum mismatch")
	case e.Type == raft.LogCommand && verifyCommand != nil:
		return verifyCommand(e.Data)
	case e.Type == raft.LogCommand, e.Type == raft.LogConfiguration:
		return nil
	case (e.Type == raft.LogNoop || e.Type == raft.LogBarrier) && len(e.Data) == 0:
		return nil
	}
	return fmt.Errorf("invalid entry type %s", e.Type)
}

// metaSumFile holds the checksum of a snapshot's meta.json. Raft checksums only the content.
const metaSumFile = "meta.sum"

func metaSum(m *raft.SnapshotMeta) []byte {
	sum := crc32.New(castagnoli)
	fmt.Fprintln(sum, m.Index, m.Term, m.ConfigurationIndex)
	for _, s := range m.Configuration.Servers {
		fmt.Fprintf(sum, "%d %q %q\n", s.Suffrage, s.ID, s.Address)
	}
	return fmt.Appendf(nil, "%08x\n", sum.Sum32())
}

func writeMetaSum(snapshotPath string, m *raft.SnapshotMeta) error {
	f, err := os.OpenFile(filepath.Join(snapshotPath, metaSumFile), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(metaSum(m))
	return errors.Join(err, f.Sync(), f.Close())
}

// verifyMeta checks the metadata of snapshot id. A wrong index would make Raft skip entries or apply
// them twice. Older versions wrote no checksum, but the directory name repeats the term and index.
func verifyMeta(dir, id string, m *raft.SnapshotMeta) error {
	path := filepath.Join(snapshotDir(dir), id)
	content, err := os.Stat(filepath.Join(path, "state.bin"))
	if err != nil {
		return err
	}
	if m.ID != id || !strings.HasPrefix(id, fmt.Sprintf("%d-%d-", m.Term, m.Index)) ||
		m.Size != content.Size() || m.Version != raft.SnapshotVersionMax {
		return errors.New("its meta.json does not match the snapshot")
	}
	sum, err := os.ReadFile(filepath.Join(path, metaSumFile))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err == nil && !bytes.Equal(sum, metaSum(m)):
		return errors.New("its meta.json has a checksum mismatch")
	}
	return err
}
