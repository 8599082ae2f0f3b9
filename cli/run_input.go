package cli

import (
	"errors"
	"io"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// inputGrace is how long a job's start waits for the writer of a pipe. An idle pipe is no reason to
// refuse: ssh and CI runners leave one open.
const inputGrace = 200 * time.Millisecond

var errInputIgnored = errors.New("supnode run cannot pass input to the command; use supnode exec SUP/CHILD -- COMMAND, " +
	"deliver a file with --files, or add < /dev/null if the input is not meant for it")

// hasInput reports whether a file or pipe has data within wait. It may consume a byte.
func hasInput(in io.Reader, wait time.Duration) bool {
	if in == nil || isTerminalInput(in) {
		return false
	}
	if f, ok := in.(*os.File); ok {
		ready := []unix.PollFd{{Fd: int32(f.Fd()), Events: unix.POLLIN}}
		n, err := unix.Poll(ready, int(wait.Milliseconds()))
		for errors.Is(err, unix.EINTR) {
			n, err = unix.Poll(ready, 0)
		}
		if n <= 0 {
			return false
		}
		n, _ = f.Read(make([]byte, 1))
		return n > 0
	}
	buffer, ok := in.(interface{ Len() int }) // any other reader might block
	return ok && buffer.Len() > 0
}
