package console

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/libp2p/go-yamux/v5"
)

// maxResult bounds the encoded result.
const maxResult = 1 << 20

// ErrLost means that the carrier failed before the program's result arrived.
var ErrLost = errors.New("the connection to the node was lost, which ends the program")

// Client is the client's end of a session.
type Client struct {
	In       io.Reader // nil means no input
	Out, Err io.Writer
	Resized  <-chan Size // may be nil
}

// Run returns the program's exit status after all its output has been written. It closes the carrier.
// A read of In cannot be interrupted, so one may still be pending afterwards.
func (c Client) Run(ctx context.Context, carrier io.ReadWriteCloser) (status int, err error) {
	session, err := yamux.Client(upgraded{ReadWriteCloser: carrier}, sessionConfig(), nil)
	if err != nil {
		carrier.Close()
		return 0, err
	}
	var resizing, output sync.WaitGroup
	defer resizing.Wait()
	defer session.Close()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	context.AfterFunc(ctx, func() { carrier.Close() })
	var s [streamCount]*yamux.Stream
	for i := range s {
		if s[i], err = session.OpenStream(ctx); err != nil {
			return 0, ErrLost
		}
	}
	go func() {
		if c.In != nil {
			if err := sendInput(s[stdin], c.In); err != nil { // EOF would pass for the whole input
				fail(fmt.Errorf("read the input: %w", err))
				return
			}
		}
		_ = s[stdin].CloseWrite()
	}()
	resizing.Go(func() {
		for {
			select {
			case size := <-c.Resized:
				_ = json.NewEncoder(s[control]).Encode(size) // a failed carrier also fails the reads
			case <-ctx.Done():
				return
			}
		}
	})
	var writing sync.Mutex // Out and Err may be the same writer
	for stream, to := range map[int]io.Writer{stdout: c.Out, stderr: c.Err} {
		output.Go(func() {
			if _, err := io.Copy(localWriter{to, &writing, fail}, s[stream]); err != nil {
				fail(ErrLost)
			}
		})
	}
	output.Wait()
	var r result
	err = json.NewDecoder(io.LimitReader(s[control], maxResult)).Decode(&r)
	switch {
	case ctx.Err() != nil:
		return 0, context.Cause(ctx)
	case err != nil:
		return 0, ErrLost
	case r.Error != "":
		return r.Status, errors.New(r.Error)
	}
	return r.Status, nil
}

// localWriter tells a failure of the client's own output from one of the carrier.
type localWriter struct {
	to   io.Writer
	mu   *sync.Mutex
	fail func(error)
}

func (w localWriter) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	n, err := w.to.Write(p)
	if err != nil {
		w.fail(fmt.Errorf("write the output: %w", err))
	}
	return n, err
}

// sendInput returns only the errors of in. The program need not read all its input.
func sendInput(to io.Writer, in io.Reader) error {
	buffer := make([]byte, 32<<10)
	for {
		n, err := in.Read(buffer)
		if _, failed := to.Write(buffer[:n]); failed != nil || err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
	}
}
