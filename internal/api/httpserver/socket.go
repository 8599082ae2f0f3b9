package httpserver

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/supnode/supnode/internal/host/inplace"
	"golang.org/x/sys/unix"
)

// ListenUnix adds a Unix socket listener and must be called before Serve. Clients on the socket
// have full access without a token; mode controls who can connect.
func (s *Server) ListenUnix(path string, mode fs.FileMode) error {
	l, err := s.open(inplace.AdminSocket, func() (net.Listener, error) { return listenUnix(path) })
	if err != nil {
		return err
	}
	if err := os.Chmod(path, mode); err != nil {
		l.Close()
		return fmt.Errorf("admin.socket: %w", err)
	}
	s.socket = l
	return nil
}

// listenUnix creates a socket that only its owner can connect to, replacing a stale one.
func listenUnix(path string) (net.Listener, error) {
	if dir := filepath.Dir(path); filepath.Dir(dir) == "/run" { // empty after a boot; only systemd would create dir
		_ = os.Mkdir(dir, 0o755) // Listen reports a failure
	}
	switch info, err := os.Lstat(path); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return nil, fmt.Errorf("admin.socket: %w", err)
	case info.Mode().Type() != fs.ModeSocket:
		return nil, fmt.Errorf("admin.socket %s exists and is not a socket; choose another path", path)
	default:
		if c, err := net.DialTimeout("unix", path, time.Second); err == nil {
			c.Close()
			return nil, fmt.Errorf("admin.socket %s is in use by another process: stop it, or choose another path", path)
		}
		if err := os.Remove(path); err != nil {
			return nil, fmt.Errorf("admin.socket: remove stale socket: %w", err)
		}
	}
	before := unix.Umask(0o177)
	l, err := net.Listen("unix", path)
	unix.Umask(before)
	if err != nil {
		return nil, fmt.Errorf("admin.socket %s: %w; the directory must exist", path, err)
	}
	return l, nil
}

// Abandon releases a server on which Serve was never called.
func (s *Server) Abandon() (err error) {
	s.cancel()
	for _, l := range []net.Listener{s.listener, s.socket} {
		if l != nil {
			err = errors.Join(err, l.Close())
		}
	}
	return err
}
