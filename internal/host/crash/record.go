package crash

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"strings"
	"sync"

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
	showLabels()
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

const (
	setting    = "GODEBUG"
	withLabels = "tracebacklabels=1"
)

// own returns the original value of GODEBUG.
var own = sync.OnceValues(func() (string, bool) { return os.LookupEnv(setting) })

// showLabels adds goroutine labels to tracebacks. The runtime rereads GODEBUG when it changes.
func showLabels() {
	given, _ := own()
	if !strings.Contains(given, "tracebacklabels=") {
		_ = os.Setenv(setting, strings.TrimPrefix(given+","+withLabels, ","))
	}
}

// Environ returns os.Environ with the original GODEBUG, for child processes.
func Environ() []string {
	given, there := own()
	env := os.Environ()
	for i, entry := range env {
		if strings.HasPrefix(entry, setting+"=") && strings.HasSuffix(entry, withLabels) {
			if there {
				env[i] = setting + "=" + given
				return env
			}
			return append(env[:i], env[i+1:]...)
		}
	}
	return env
}
