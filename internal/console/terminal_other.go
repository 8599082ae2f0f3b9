//go:build !linux

package console

import (
	"errors"
	"os"
)

// openTerminal fails, because only Linux nodes run commands.
func openTerminal() (primary, replica *os.File, err error) { return nil, nil, errors.ErrUnsupported }
