package daemon

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"syscall"

	"github.com/hashicorp/go-hclog"
)

// priorities maps log levels to those of syslog(3).
var priorities = map[hclog.Level]string{
	hclog.Trace: "<7>", hclog.Debug: "<7>", hclog.Info: "<6>", hclog.Warn: "<4>", hclog.Error: "<3>",
}

// journalWriter prefixes each line with its priority, as described in sd-daemon(3).
type journalWriter struct{ io.Writer }

// LevelWrite implements hclog.LevelWriter.
func (w journalWriter) LevelWrite(level hclog.Level, entry []byte) (int, error) {
	var prefixed []byte
	for line := range bytes.Lines(entry) {
		prefixed = append(append(prefixed, priorities[level]...), line...)
	}
	if _, err := w.Write(prefixed); err != nil {
		return 0, err
	}
	return len(entry), nil
}

// withPriorities wraps out if standard error is connected to the journal. JOURNAL_STREAM alone does
// not prove that, because processes inherit it when their output is redirected.
func withPriorities(out io.Writer, stderr *os.File) io.Writer {
	info, err := stderr.Stat()
	if err != nil {
		return out
	}
	if s := info.Sys().(*syscall.Stat_t); os.Getenv("JOURNAL_STREAM") != fmt.Sprintf("%d:%d", s.Dev, s.Ino) {
		return out
	}
	return journalWriter{out}
}
