package dev

import "syscall"

// runsCommands enables the demo, whose commands run only on Linux.
const runsCommands = true

// ownGroup starts a node in a new process group and stops it when this process exits.
func ownGroup() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
