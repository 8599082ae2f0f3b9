package console

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"time"

	"github.com/libp2p/go-yamux/v5"
	"golang.org/x/sys/unix"

	"github.com/supnode/supnode/internal/secret"
)

// maxDrain bounds the output that is read after the exit. A descendant may keep writing.
const maxDrain = 2 << 20

var errClientGone = errors.New("the client has disconnected")

// Streams holds the program's stdin, stdout and stderr: three pipes, or one terminal three times.
type Streams struct {
	Files    [3]*os.File
	Terminal bool
	// Resized yields the latest size of the client's terminal, for a program that has a terminal of its own.
	// It is closed when the session ends.
	Resized <-chan Size
	// Input, if set, is the write end of a piped stdin, and InputComplete is closed at the true end of the
	// input. A program that could outlive this process must not see EOF before that.
	Input         *os.File
	InputComplete <-chan struct{}
	// Mask, if set, receives the mask for the credentials of the program. It is valid once the program has exited.
	Mask *secret.Mask
}

// A Program runs until it exits, or kills itself when ctx is done. It does not close the streams.
type Program func(ctx context.Context, s Streams) (status int, err error)

// Serve runs a program for the client of a carrier, on a terminal unless t is nil. The program starts
// only after the client has opened its streams, so a client may repeat a request that was not answered.
// Serve closes the carrier.
func Serve(ctx context.Context, carrier net.Conn, t *Terminal, run Program) {
	session, err := yamux.Server(carrier, sessionConfig(), nil)
	if err != nil {
		carrier.Close()
		return
	}
	var work sync.WaitGroup
	defer work.Wait()
	defer session.Close()
	ctx, cancel := context.WithCancelCause(ctx)
	work.Go(func() {
		select {
		case <-session.CloseChan():
			cancel(errClientGone)
		case <-ctx.Done():
			carrier.Close()
		}
	})
	var s [streamCount]*yamux.Stream
	late := time.AfterFunc(pingTimeout, func() { carrier.Close() })
	defer late.Stop()
	for i := range s {
		if s[i], err = session.AcceptStream(); err != nil {
			return
		}
	}
	late.Stop()
	var r result
	if r.Status, err = relay(ctx, s, t, run, &work); err != nil {
		r.Error = err.Error()
	}
	_, _ = s[stdout].CloseWrite(), s[stderr].CloseWrite()
	_ = json.NewEncoder(s[control]).Encode(r)
	<-ctx.Done() // closing first would discard what the client has yet to read
}

// relay runs the program and returns once its output has been sent. The goroutines that it adds to
// input end with the session.
func relay(ctx context.Context, s [streamCount]*yamux.Stream, t *Terminal, run Program, input *sync.WaitGroup) (int, error) {
	ours, theirs, err := openStreams(t)
	defer closeAll(ours)
	if err != nil {
		closeAll(theirs)
		return 0, err
	}
	complete := make(chan struct{})
	input.Go(func() {
		// Only the true end of the input becomes EOF, or a program would act on a truncated script.
		if _, err := io.Copy(ours[0], s[stdin]); err == nil && t == nil {
			ours[0].Close()
			close(complete)
		}
	})
	var output sync.WaitGroup
	output.Go(func() { sendOutput(s[stdout], ours[1]) })
	if t == nil {
		output.Go(func() { sendOutput(s[stderr], ours[2]) })
	}
	resized := make(chan Size, 1)
	input.Go(func() { followSize(ours[0], s[control], resized) })
	streams := Streams{Files: theirs, Terminal: t != nil, Resized: resized}
	if t == nil {
		streams.Input, streams.InputComplete = ours[0], complete
	}
	status, err := run(ctx, streams)
	closeAll(theirs)
	for _, f := range ours[1:] {
		_ = f.SetReadDeadline(time.Now())
	}
	output.Wait()
	return status, err
}

// openStreams returns both ends of the three streams. The caller closes them, even after an error.
func openStreams(t *Terminal) (ours, theirs [3]*os.File, err error) {
	if t != nil {
		primary, replica, err := OpenTerminal()
		if err == nil {
			Resize(primary, t.Size)
		}
		return [3]*os.File{primary, primary, primary}, [3]*os.File{replica, replica, replica}, err
	}
	theirs[0], ours[0], err = os.Pipe()
	for i := 1; i < len(ours) && err == nil; i++ {
		ours[i], theirs[i], err = os.Pipe()
	}
	return ours, theirs, err
}

func closeAll(files [3]*os.File) {
	for _, f := range files {
		f.Close()
	}
}

// sendOutput copies until EOF. After the read deadline it sends only what has been written already.
func sendOutput(to io.Writer, from *os.File) {
	if _, err := io.Copy(to, from); !errors.Is(err, os.ErrDeadlineExceeded) {
		return
	}
	buffer := make([]byte, 32<<10)
	for sent := 0; sent < maxDrain; {
		n := 0
		withFD(from, func(fd int) { n, _ = unix.Read(fd, buffer) })
		if n <= 0 {
			return
		}
		if _, err := to.Write(buffer[:n]); err != nil {
			return
		}
		sent += n
	}
}

func followSize(primary *os.File, from io.Reader, latest chan Size) {
	defer close(latest)
	for lines := bufio.NewScanner(from); lines.Scan(); {
		var size Size
		if json.Unmarshal(lines.Bytes(), &size) == nil {
			Resize(primary, size)
			select {
			case <-latest:
			default:
			}
			latest <- size
		}
	}
}

// Resize sets the size of a terminal. It has no effect on another kind of file.
func Resize(terminal *os.File, s Size) {
	withFD(terminal, func(fd int) {
		_ = unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Row: s.Rows, Col: s.Columns})
	})
}

// withFD calls use unless f is closed. Unlike Fd, it leaves the descriptor non-blocking.
func withFD(f *os.File, use func(fd int)) {
	if raw, err := f.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { use(int(fd)) })
	}
}
