//go:build !linux

package proxy

import "syscall"

func dropPrivileges(*syscall.SysProcAttr, bool) error { return nil }
