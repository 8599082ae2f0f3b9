package session

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/manifest/yamlfile"
	"github.com/supnode/supnode/supervisor"
)

// ReadManifest reads a file, or standard input for "-", and returns its name for messages.
func (s *Session) ReadManifest(name string) (called string, src []byte, err error) {
	if name == "-" {
		name = "stdin"
		src, err = io.ReadAll(io.LimitReader(s.In, yamlfile.MaxSize+1))
	} else {
		src, err = yamlfile.Read(name)
	}
	if err != nil {
		err = Usagef("read the manifest: %w", err)
	}
	return name, src, err
}

// StatManifest returns the file that a manifest is read from, if there is one.
func (s *Session) StatManifest(name string) []fs.FileInfo {
	info, err := os.Stat(name)
	if in, ok := s.In.(*os.File); ok && name == "-" {
		info, err = in.Stat()
	}
	if err != nil || !info.Mode().IsRegular() {
		return nil
	}
	return []fs.FileInfo{info}
}

// LocateErrors adds file positions to err if it is a validation error from the cluster.
func LocateErrors(err error, locate func([]supervisor.FieldError) yamlfile.Errors) error {
	var p *httpclient.Problem
	if !errors.As(err, &p) || p.Code != "invalid_spec" || len(p.Errors) == 0 {
		return err
	}
	return refusedFile{p, locate(p.FieldErrors())}
}

// IsRefusedFile reports whether err has file positions from LocateErrors.
func IsRefusedFile(err error) bool { return errors.As(err, &refusedFile{}) }

// refusedFile is a validation error from the cluster, with file positions.
type refusedFile struct {
	problem *httpclient.Problem
	wrong   yamlfile.Errors
}

func (e refusedFile) Error() string { return fmt.Sprintf("%s\n%s", e.problem.Title, e.wrong) }
