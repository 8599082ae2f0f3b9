package dev

import "syscall"

// runsCommands enables the demo, whose commands run only on Linux.
const runsCommands = false

// ownGroup starts a node in a new process group.
func ownGroup() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
