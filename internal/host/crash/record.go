package crash

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"runtime/debug"

	sup "github.com/supnode/supnode/supervisor"
)

// maxRead bounds the bytes read from a crash file.
const maxRead = 64 << 10

// Record directs the runtime's crash output to path and returns the crash of the previous process,
// if any. The caller closes the file at shutdown.
func Record(path string) (file *os.File, previous *sup.Crash, err error) {
	file, err = os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o640)
	if err != nil {
		return nil, nil, fmt.Errorf("set up crash recording: %w", err)
	}
	previous = Read(file)
	if err = file.Truncate(0); err == nil {
		err = debug.SetCrashOutput(file, debug.CrashOptions{})
	}
	if err != nil {
		file.Close()
		return nil, previous, fmt.Errorf("set up crash recording: %w", err)
	}
	return file, previous, nil
}

// Read reads a file that [Record] made.
func Read(file io.ReaderAt) *sup.Crash {
	text := make([]byte, maxRead)
	n, _ := file.ReadAt(text, 0)
	return parse(string(text[:n]))
}

// Note records a crash on behalf of a process that could not write it.
func Note(file io.Writer, x *sup.Crash) error {
	text, err := json.Marshal(x)
	if err == nil {
		_, err = file.Write(text)
	}
	return err
}
