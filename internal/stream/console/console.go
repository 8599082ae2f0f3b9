// Package console connects a client's standard streams to a program on a node, over one connection,
// the carrier.
//
// The carrier is a yamux session in which the client opens four streams: control, stdin, stdout and
// stderr. Each has its own flow control, so a program that does not read its input cannot hide the
// loss of the client. On the control stream the client sends each new [Size] and the node sends one
// result, both in JSON.
package console

import (
	"fmt"
	"io"
	"net"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-yamux/v5"
)

// Protocol is the Upgrade header of a request that becomes a carrier.
const Protocol = "supnode-console"

const (
	// An idle carrier is probed every pingInterval, and fails after pingTimeout without an answer.
	pingInterval, pingTimeout = 3 * time.Second, 10 * time.Second
	// maxWindow bounds the unread bytes of a stream.
	maxWindow = 1 << 20
	// maxCommand bounds the bytes of a command's words.
	maxCommand = 128 << 10
)

// The streams, in the order in which the client opens them.
const (
	control = iota
	stdin
	stdout
	stderr
	streamCount
)

// ExecRequest describes a program to run in the context of a command.
type ExecRequest struct {
	Command  []string  `json:"command,omitempty" doc:"The program and its arguments." cbor:"1,keyasint,omitempty"`
	Terminal *Terminal `json:"terminal,omitempty" doc:"Gives the program a terminal, which merges stderr into stdout." cbor:"2,keyasint,omitempty"`
	Attach   bool      `json:"attach,omitempty" doc:"Run no program, but connect to the streams of the command itself, which must set attach." cbor:"3,keyasint,omitempty"`

	TempDir string `json:"-" cbor:"-"` // replaces TMPDIR; only the node itself sets it
	SetPWD  bool   `json:"-" cbor:"-"` // sets PWD to the working directory, as a shell would; likewise
}

// A StartError means that the program of an ExecRequest was refused or could not be executed.
type StartError string

func (e StartError) Error() string { return string(e) }

// Terminal describes the client's terminal.
type Terminal struct {
	Type string `json:"type,omitempty" doc:"Value of TERM." cbor:"1,keyasint,omitempty"`
	Size Size   `json:"size" doc:"Initial size." cbor:"2,keyasint"`
}

// Size is the size of a terminal in characters.
type Size struct {
	Rows    uint16 `json:"rows" doc:"Height in characters." cbor:"1,keyasint"`
	Columns uint16 `json:"columns" doc:"Width in characters." cbor:"2,keyasint"`
}

// terminalType excludes paths, from which terminfo libraries would load a description.
var terminalType = regexp.MustCompile(`^[\w.+-]{0,64}$`)

// Check returns the location and the description of the request's first mistake, if it has one.
func (r ExecRequest) Check() (location, problem string) {
	switch {
	case r.Attach && (len(r.Command) > 0 || r.Terminal != nil):
		return "attach", "attach cannot be combined with command or terminal"
	case r.Attach:
	case len(r.Command) == 0 || r.Command[0] == "":
		return "command", "the program is missing"
	case slices.ContainsFunc(r.Command, func(word string) bool { return strings.Contains(word, "\x00") }):
		return "command", "a command cannot contain a NUL character"
	case len(strings.Join(r.Command, " ")) > maxCommand:
		return "command", fmt.Sprintf("the command is longer than %d bytes; pass the data on stdin", maxCommand)
	case r.Terminal != nil && !terminalType.MatchString(r.Terminal.Type):
		return "terminal.type", "TERM must be the name of a terminal type, such as xterm"
	}
	return "", ""
}

// result ends a session. Error is set if the program did not start or did not end by itself.
type result struct {
	Status int    `json:"status"`
	Error  string `json:"error,omitempty"`
}

func sessionConfig() *yamux.Config {
	c := yamux.DefaultConfig()
	c.LogOutput, c.MaxIncomingStreams, c.MaxStreamWindowSize = io.Discard, streamCount, maxWindow
	c.KeepAliveInterval, c.ConnectionWriteTimeout = pingInterval, pingTimeout
	return c
}

// upgraded adapts the body of an HTTP upgrade to yamux, which calls no other method of net.Conn.
type upgraded struct {
	io.ReadWriteCloser
	unusedConn
}

type unusedConn struct{ net.Conn }

func (upgraded) SetWriteDeadline(time.Time) error { return nil }
