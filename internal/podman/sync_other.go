//go:build !linux

package podman

import "errors"

func syncFileSystem(string) error { return errors.ErrUnsupported }
