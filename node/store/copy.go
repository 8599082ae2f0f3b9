package store

import (
	"io"
	"os"
	"time"
)

const (
	copyTries   = 5 // how often a file that is being written is copied
	dryRunTries = 3 // how often such a copy is loaded
)

// OpenCopy is a bbolt.Options.OpenFile that verifies a file, which may be in use, and returns a
// private copy. The copy is sparse and holds only the pages in use, so the compaction of the log bounds
// its size, however large the file has grown. Closing the copy discards it.
func OpenCopy(path string, _ int, _ os.FileMode) (copied *os.File, err error) {
	in, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	for try := range copyTries {
		time.Sleep(time.Duration(try) * 10 * time.Millisecond)
		if copied, err = scratchFile(); err != nil {
			return nil, err
		}
		// The walk reads every page that is in use. A writer may reuse one meanwhile, so the copy is
		// verified too.
		var size int64
		if size, err = checkTree(path, in, teeReaderAt{in, copied}); err == nil {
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
