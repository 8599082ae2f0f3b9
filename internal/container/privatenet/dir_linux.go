package privatenet

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// maxHosts bounds the size of a hosts file, from which names are never removed.
const maxHosts = 4 << 20

// Dir holds the files of one container: its hosts file, and the OCI hook that delays its program until
// the network is set up. It is a hooks directory for Podman.
type Dir string

// Hosts returns the path of the hosts file.
func (d Dir) Hosts() string { return filepath.Join(string(d), "hosts") }

func (d Dir) fifo() string { return filepath.Join(string(d), "verdict") }

// Create creates the directory, replacing any that an interrupted preparation has left.
func (d Dir) Create() error {
	hook, _ := json.Marshal(map[string]any{ // plain data always encodes
		"version": "1.0.0", "stages": []string{"createRuntime"}, "when": map[string]bool{"always": true},
		"hook": map[string]any{"path": "/bin/sh", "args": []string{"sh", "-c", `read -r verdict < "$0"`, d.fifo()}},
	})
	return errors.Join(os.RemoveAll(string(d)), os.Mkdir(string(d), 0o700), unix.Mkfifo(d.fifo(), 0o600),
		os.WriteFile(filepath.Join(string(d), "supnode.json"), hook, 0o600),
		os.WriteFile(d.Hosts(), nil, 0o644), os.Chmod(d.Hosts(), 0o644)) // regardless of the umask
}

// Hook is a hook that waits. Closing it without Proceed makes the start fail.
type Hook struct{ *os.File }

// WaitingHook returns nil if the hook is not running yet.
func (d Dir) WaitingHook() *Hook {
	f, err := os.OpenFile(d.fifo(), os.O_WRONLY|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil
	}
	return &Hook{f}
}

// Proceed lets the container's program start.
func (h *Hook) Proceed() { _, _ = h.WriteString("\n") } // it fails only if the hook was killed

// AddHosts adds the names that the hosts file lacks. The file is mounted, so it cannot be replaced.
func (d Dir) AddHosts(names []string) error {
	f, err := os.OpenFile(d.Hosts(), os.O_RDWR|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	old, err := io.ReadAll(f)
	if err != nil {
		return err
	}
	known := map[string]bool{}
	for word := range strings.FieldsSeq(string(old)) {
		known[word] = true
	}
	var lines []byte
	for _, name := range names {
		if !known[name] {
			lines, known[name] = fmt.Appendf(lines, "%s %s\n", AddressOf(name), name), true
		}
	}
	if len(old)+len(lines) > maxHosts {
		return errors.New("the hosts file is full; restart the container")
	}
	if _, err = f.Write(lines); err != nil {
		_ = f.Truncate(int64(len(old))) // half a line could be another name
	}
	return err
}
