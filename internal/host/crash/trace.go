package crash

import (
	"io"
	"os"
	"path/filepath"
	"time"
)

const (
	// maxTrace bounds the bytes of a saved trace. The goroutine that crashed comes first.
	maxTrace = 1 << 20
	// maxTraces is how many traces are kept.
	maxTraces = 10
)

// ReadTrace returns the output in a file that [Record] made, or "" if there is none.
func ReadTrace(path string) string {
	file, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer file.Close()
	text, _ := io.ReadAll(io.LimitReader(file, maxTrace)) // a part is better than nothing
	return string(text)
}

// SaveTrace writes a trace to a new file in dir, deletes the oldest ones, and returns its path.
func SaveTrace(dir string, at time.Time, reason, trace string) (path string, err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	older, _ := os.ReadDir(dir) // sorted by name, and so by time
	for _, entry := range older[:max(0, len(older)+1-maxTraces)] {
		_ = os.Remove(filepath.Join(dir, entry.Name())) // the next crash tries again
	}
	if trace == "" {
		trace = "The process left no stack trace. See the node's log.\n"
	}
	path = filepath.Join(dir, at.UTC().Format("20060102T150405.000Z")+".txt")
	if err := os.WriteFile(path, []byte(reason+"\n\n"+trace), 0o600); err != nil {
		return "", err
	}
	return path, nil
}
