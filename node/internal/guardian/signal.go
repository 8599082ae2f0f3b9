package guardian

import (
	"strconv"
	"strings"

	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

// sigRTMin is SIGRTMIN as glibc and kill(1) define it.
const sigRTMin = 34

// SignalNumber returns the number of a signal that [sup.ParseSignal] returned, or 0.
func SignalNumber(name sup.StopSignal) unix.Signal {
	if offset, realtime := strings.CutPrefix(string(name), "SIGRTMIN"); realtime {
		n, _ := strconv.Atoi(offset)
		return unix.Signal(sigRTMin + n)
	}
	return unix.SignalNum(string(name))
}
