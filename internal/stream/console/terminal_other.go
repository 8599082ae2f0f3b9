//go:build !linux

package console

import (
	"errors"
	"os"
)

// OpenTerminal fails, because only Linux nodes run commands.
func OpenTerminal() (primary, replica *os.File, err error) { return nil, nil, errors.ErrUnsupported }
