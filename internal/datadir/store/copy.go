package store

import (
	"bytes"
	"io"
	"math"
	"os"
	"time"
)

const (
	pinTries    = 10_000 // how often the last pages of a file are read between two commits
	copyTries   = 5      // how often a file that is being compacted is copied
	dryRunTries = 3      // how often such a copy is loaded
)

// OpenCopy is a bbolt.Options.OpenFile that verifies a file, which may be in use, and returns a
// private copy. The copy is sparse and holds only the pages in use, so the compaction of the log bounds
// its size, however large the file has grown. Closing the copy discards it.
func OpenCopy(path string, _ int, _ os.FileMode) (*os.File, error) {
	in, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	return copyTree(path, in, in)
}

// copyTree copies the pages in use of a file, which it reads through pages.
func copyTree(path string, in *os.File, pages io.ReaderAt) (copied *os.File, err error) {
	for try := range copyTries {
		time.Sleep(time.Duration(try) * 10 * time.Millisecond)
		if copied, err = scratchFile(); err != nil {
			return nil, err
		}
		// The walk reads every page that is in use. After a compaction, the writer may reuse one
		// meanwhile, so the copy is verified too.
		var size int64
		if size, err = checkTree(path, in, teeReaderAt{pinLastPages(pages), copied}); err == nil {
			err = copied.Truncate(size)
		}
		if err == nil {
			_, err = checkTree(path, copied, copied)
		}
		if err == nil {
			return copied, nil
		}
		copied.Close()
	}
	return nil, err
}

// pinLastPages returns a view of a file that appends do not change. An append replaces only the meta
// page, the freelist and the path to the last leaf, and bbolt reuses those pages no earlier than in the
// transaction after it. They are therefore consistent if no transaction commits while they are read.
func pinLastPages(file io.ReaderAt) io.ReaderAt {
	for try := 1; ; try++ {
		view := &pinnedReaderAt{file: file, pinned: map[extent][]byte{}, pinning: true}
		before, after := &tree{file: view, size: math.MaxUint64, seen: map[uint64]bool{}, lastOnly: true}, &tree{file: file}
		_ = before.check() // the full walk reports any damage
		_, _, _ = after.meta()
		if before.tx == after.tx || try == pinTries {
			view.pinning = false
			return view
		}
	}
}

// pinnedReaderAt repeats the results of the reads that it has made while pinning.
type pinnedReaderAt struct {
	file    io.ReaderAt
	pinned  map[extent][]byte
	pinning bool
}

type extent struct {
	at   int64
	size int
}

func (r *pinnedReaderAt) ReadAt(p []byte, at int64) (int, error) {
	if data, ok := r.pinned[extent{at, len(p)}]; ok {
		return copy(p, data), nil
	}
	n, err := r.file.ReadAt(p, at)
	if r.pinning && err == nil {
		r.pinned[extent{at, len(p)}] = bytes.Clone(p)
	}
	return n, err
}

// openCopyIfWritable also fails if the file itself could not be opened.
func openCopyIfWritable(path string, flag int, mode os.FileMode) (*os.File, error) {
	f, err := os.OpenFile(path, flag&^os.O_CREATE, mode)
	if err != nil {
		return nil, err
	}
	f.Close()
	return OpenCopy(path, flag, mode)
}

// teeReaderAt writes the data that it reads to the same offset of a copy.
type teeReaderAt struct {
	from io.ReaderAt
	to   io.WriterAt
}

func (t teeReaderAt) ReadAt(p []byte, at int64) (int, error) {
	if n, err := t.from.ReadAt(p, at); err != nil {
		return n, err
	}
	return t.to.WriteAt(p, at)
}
