//go:build !unix

package bundle

import (
	"errors"
	"os"
	"time"
)

// Only a node unpacks bundles. On these systems, package client merely packs them.

func isExecutable(string) bool { return false }

func setModified(*os.File, time.Time) error { return errors.ErrUnsupported }
