package podman

import (
	"errors"
	"io"
	"os"

	"github.com/supnode/supnode/internal/stream/console"
)

// ErrNotRunning means that a container has not started yet or has exited.
var ErrNotRunning = errors.New("the container is not running")

// Process is a program to run in a container. It gets the user, directory, variables, capabilities
// and limits of the container's own program.
type Process struct {
	Args   []string // the program is looked up in the container's PATH
	Env    []string // NAME=VALUE; these override the container's variables
	SetPWD bool     // sets PWD to the working directory

	// The streams may be nil. As in package exec, Stdout and Stderr may be the same writer.
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	// Pipes replaces the streams with stdin, stdout and stderr, which the program uses directly.
	Pipes []*os.File
	// Terminal is the replica end of a pseudo-terminal, and replaces the streams. The program gets
	// a terminal of the container, which is connected to this one.
	Terminal *os.File
	// Resized yields new sizes for the container's terminal. If it is set, the caller must close it.
	Resized <-chan console.Size
	// Forked, if set, is called once the runtime has been started in its cgroup.
	Forked func()
}
