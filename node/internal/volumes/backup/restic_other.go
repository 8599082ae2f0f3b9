//go:build !linux

package backup

import "os/exec"

func start(cmd *exec.Cmd) error { return cmd.Start() }
