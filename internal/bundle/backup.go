package bundle

import (
	"archive/tar"
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"

	sup "github.com/supnode/supnode/supervisor"
)

// A backup with bundles is a tar archive of the snapshot, followed by each bundle's archive under
// the name that it has in a data directory. A backup without bundles is only the snapshot.
const snapshotEntry = "snapshot"

// BackupWriter writes a backup with bundles.
type BackupWriter struct{ entries *tar.Writer }

// NewBackupWriter begins a backup.
func NewBackupWriter(w io.Writer, snapshot []byte) (*BackupWriter, error) {
	b := &BackupWriter{tar.NewWriter(w)}
	return b, b.add(snapshotEntry, int64(len(snapshot)), bytes.NewReader(snapshot))
}

// Add appends the archive of a bundle.
func (b *BackupWriter) Add(d sup.Digest, size int64, archive io.Reader) error {
	return b.add(StoreDir+"/"+d.Hex(), size, archive)
}

func (b *BackupWriter) add(name string, size int64, content io.Reader) error {
	if err := b.entries.WriteHeader(&tar.Header{Name: name, Size: size, Mode: 0o600}); err != nil {
		return err
	}
	_, err := io.Copy(b.entries, content)
	return err
}

// Close completes the backup.
func (b *BackupWriter) Close() error { return b.entries.Close() }

// BackupReader reads a backup with or without bundles.
type BackupReader struct {
	Snapshot io.Reader // must be read before Bundles is called

	stream  *boundedReader
	entries *tar.Reader // nil without bundles
}

// NewBackupReader begins to read a backup.
func NewBackupReader(r io.Reader) (*BackupReader, error) {
	buffered := bufio.NewReader(r)
	if name, _ := buffered.Peek(len(snapshotEntry) + 1); string(name) != snapshotEntry+"\x00" {
		return &BackupReader{Snapshot: buffered}, nil
	}
	b := &BackupReader{stream: &boundedReader{r: buffered}}
	b.entries = tar.NewReader(b.stream)
	b.Snapshot = b.entries
	_, err := b.entries.Next()
	return b, err
}

// Bundles passes each archive to visit, which must verify it.
func (b *BackupReader) Bundles(visit func(d sup.Digest, archive io.Reader) error) error {
	for b.entries != nil {
		b.stream.n = 0 // the bound applies to each archive
		h, err := b.entries.Next()
		switch {
		case err == io.EOF && !b.stream.ended:
			return nil
		case err == io.EOF || errors.Is(err, io.ErrUnexpectedEOF):
			return errors.New("file is truncated")
		case err != nil:
			return err
		}
		d := sup.Digest(sup.DigestPrefix + strings.TrimPrefix(h.Name, StoreDir+"/"))
		if !d.Valid() {
			return fmt.Errorf("unexpected entry %.100q", h.Name)
		}
		if err := visit(d, b.entries); err != nil {
			return fmt.Errorf("bundle %s: %w", d.Short(), err)
		}
	}
	return nil
}
