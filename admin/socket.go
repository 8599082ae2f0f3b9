package admin

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// ListenUnix adds a Unix socket listener and must be called before Serve. Clients on the socket
// have full access without a token; mode controls who can connect.
func (s *Server) ListenUnix(path string, mode fs.FileMode) error {
	switch info, err := os.Lstat(path); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return fmt.Errorf("admin.socket: %w", err)
	case info.Mode().Type() != fs.ModeSocket:
		return fmt.Errorf("admin.socket %s exists and is not a socket; choose another path", path)
	default:
		if c, err := net.DialTimeout("unix", path, time.Second); err == nil {
			c.Close()
			return fmt.Errorf("admin.socket %s is in use by another process: stop it, or choose another path", path)
		}
		if err := os.Remove(path); err != nil {
			return fmt.Errorf("admin.socket: remove stale socket: %w", err)
		}
	}
	before := unix.Umask(0o177) // block connections until the mode is set
	l, err := net.Listen("unix", path)
	unix.Umask(before)
	if err == nil {
		err = os.Chmod(path, mode)
	}
	if err != nil {
		if l != nil {
			l.Close()
		}
		return fmt.Errorf("admin.socket %s: %w; the directory must exist", path, err)
	}
	s.socket = l
	return nil
}

// Abandon releases a server on which Serve was never called.
func (s *Server) Abandon() error {
	s.cancel()
	if s.listener == nil {
		return nil
	}
	return s.listener.Close()
}
