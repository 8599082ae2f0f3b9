//go:build !linux

package backup

import "os/exec"

func start(cmd *exec.Cmd) error { return cmd.Start() }

func bytesRead(int) int64 { return 0 }
