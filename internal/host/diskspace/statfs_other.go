//go:build !unix

package diskspace

import "errors"

func statfs(string) (Usage, error) { return Usage{}, errors.ErrUnsupported }
