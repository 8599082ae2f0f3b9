package logstore

import (
	"encoding/binary"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"

	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

// The log of a scheduled command has an index, .CHILD.log.index, that records where each incarnation's
// output starts. It lets a run be read after many others and after a restart of the node.

// indexEntry is the stored form of a begin. It omits the device number, which can change at reboot.
type indexEntry struct {
	Incarnation, Inode uint64
	Born, Offset       int64
}

const (
	indexEntrySize = 32
	// maxIndexEntries bounds an index. The older half of a full one is dropped.
	maxIndexEntries = 1 << 16
)

func indexPath(log string) string {
	return filepath.Join(filepath.Dir(log), "."+filepath.Base(log)+".index")
}

// readIndex reads the entries from the given one on, ignoring a partly written last one.
func readIndex(f *os.File, from int64) ([]indexEntry, error) {
	b, err := io.ReadAll(io.NewSectionReader(f, from*indexEntrySize, maxIndexEntries*indexEntrySize))
	if err != nil {
		return nil, err
	}
	entries := make([]indexEntry, len(b)/indexEntrySize)
	_, err = binary.Decode(b, binary.BigEndian, entries)
	return entries, err
}

// addToIndex appends to the index of a log. Unless create is set, a log without an index stays so.
func addToIndex(log string, b begin, create bool) error {
	flags := os.O_RDWR | unix.O_NONBLOCK
	if create {
		flags |= os.O_CREATE
	}
	f, err := os.OpenFile(indexPath(log), flags, 0o640)
	if errors.Is(err, os.ErrNotExist) && !create {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	// The entries from position at on are rewritten: usually only the last one.
	from := max(size/indexEntrySize-1, 0)
	at := from
	if from+1 >= maxIndexEntries {
		from, at = from/2, 0
	}
	tail, err := readIndex(f, from)
	if err != nil {
		return err
	}
	entry := indexEntry{b.inc.Token(), b.at.Inode, b.at.Born, b.at.Offset}
	if n := len(tail) - 1; n >= 0 {
		switch last := tail[n]; {
		case last.Inode == entry.Inode && last.Born == entry.Born && last.Offset > entry.Offset: // the log was truncated
			tail, at = nil, 0
		case last.Incarnation == entry.Incarnation: // it was rotated before the first output
			tail = tail[:n]
		}
	}
	data, err := binary.Append(nil, binary.BigEndian, append(tail, entry))
	if err == nil {
		_, err = f.WriteAt(data, at*indexEntrySize)
	}
	return errors.Join(err, f.Truncate(at*indexEntrySize+int64(len(data))))
}

// indexed returns where an incarnation's output starts, followed by the next start if there is one.
func indexed(log string, inc sup.Incarnation, device uint64) (begins []begin, err error) {
	f, err := os.OpenFile(indexPath(log), os.O_RDONLY|unix.O_NONBLOCK, 0)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	entries, err := readIndex(f, 0)
	if i := slices.IndexFunc(entries, func(e indexEntry) bool { return e.Incarnation == inc.Token() }); i >= 0 {
		for _, e := range entries[i:min(i+2, len(entries))] {
			begins = append(begins, begin{sup.IncarnationOf(e.Incarnation), LogCursor{device, e.Inode, e.Born, e.Offset}})
		}
	}
	return begins, err
}

// pageOf reads a page of the incarnation q.Only. p.Next stays nil if the log does not have it.
func (files logFiles) pageOf(log string, q LogRead, p *LogPage) error {
	if len(files) == 0 {
		return nil
	}
	begins, err := indexed(log, *q.Only, files[0].id.Device)
	if len(begins) == 0 {
		return err
	}
	at := begins[0].at
	if q.From != nil {
		at = *q.From
	}
	err = files.page(at, begins, q.Times, p)
	if p.Incarnation != *q.Only {
		p.Data, p.Next, p.More, p.Incarnation = nil, &at, false, *q.Only
	}
	return err
}
