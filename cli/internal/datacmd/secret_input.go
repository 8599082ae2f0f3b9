package datacmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"
	"unicode"
	"unicode/utf8"

	"golang.org/x/sys/unix"
	"golang.org/x/term"

	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/supervisor"
)

// pasteGap is the pause after a line that ends the input at a prompt. The lines of a paste follow
// each other more closely.
const pasteGap = 300 * time.Millisecond

// readSecret reads a value from standard input, without echo if that is a terminal. Unless raw is
// set, it removes what Windows adds to a line of text.
func (c *command) readSecret(ctx context.Context, name string, raw bool) (value []byte, err error) {
	if f, ok := c.In.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		value, err = c.promptSecret(ctx, name, f)
	} else {
		value, err = io.ReadAll(io.LimitReader(c.In, supervisor.MaxSecret+1))
	}
	if err == nil && len(value) > supervisor.MaxSecret {
		err = fmt.Errorf("the value exceeds %s", supervisor.Size(supervisor.MaxSecret))
	}
	note := ""
	if !raw {
		value, note = cleanSecret(value)
	}
	switch {
	case err != nil:
		return nil, session.Usagef("%w; secret %s was not changed", err, name)
	case len(value) == 0 || !raw && len(bytes.TrimSpace(value)) == 0:
		return nil, session.Usagef("the value is empty; secret %s was not changed", name)
	case note != "":
		fmt.Fprintln(c.Err, note)
	}
	return value, nil
}

// cleanSecret removes a byte order mark and a carriage return from one line of UTF-8. It decodes nothing,
// because a random key can begin with a mark, but the note points out what is probably unintended.
func cleanSecret(value []byte) (clean []byte, note string) {
	if bytes.HasPrefix(value, []byte("\xff\xfe")) || bytes.HasPrefix(value, []byte("\xfe\xff")) {
		return value, "warning: the value begins with the byte order mark of UTF-16, and is stored as it is; if it is text, save it as UTF-8"
	}
	text := bytes.ReplaceAll(bytes.TrimPrefix(value, []byte("\ufeff")), []byte("\r\n"), []byte("\n"))
	if rest, found := bytes.CutSuffix(text, []byte("\r")); found { // a shell has removed the line feed
		text = append(rest, '\n')
	}
	if !utf8.Valid(text) || bytes.ContainsFunc(text, isControl) {
		return value, ""
	}
	line, changed := bytes.TrimSuffix(text, []byte("\n")), !bytes.Equal(text, value)
	switch trimmed := bytes.TrimSpace(line); {
	case bytes.Contains(trimmed, []byte("\n")):
		return value, describe.When(changed, "warning: the value has Windows line endings or a byte order mark, which are stored with it")
	case len(trimmed) < len(line):
		return text, "warning: the value begins or ends with spaces or blank lines, which are stored with it"
	}
	return text, describe.When(changed, "removed a carriage return or byte order mark from the value; --raw stores the exact bytes")
}

func isControl(r rune) bool { return unicode.IsControl(r) && r != '\n' && r != '\t' }

// promptSecret reads a typed line or a paste of any number of lines. It edits the input itself,
// because the terminal driver cuts long lines and would leave the rest of a paste to the shell.
func (c *command) promptSecret(ctx context.Context, name string, terminal *os.File) ([]byte, error) {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	fd := int(terminal.Fd())
	state, err := term.MakeRaw(fd)
	if err != nil {
		return nil, err
	}
	fmt.Fprintf(c.Err, "Type or paste the value of %s: ", name)
	var in hiddenInput
	for buffer := make([]byte, 4096); err == nil; {
		var readable unix.FdSet // macOS cannot poll a terminal
		readable.Set(fd)
		ready, selectErr := unix.Select(fd+1, &readable, nil, nil, new(unix.NsecToTimeval(int64(pasteGap))))
		switch {
		case ctx.Err() != nil:
			err = errInterrupted
		case selectErr == unix.EINTR:
		case selectErr != nil:
			err = selectErr
		case ready > 0:
			var n int
			if n, err = terminal.Read(buffer); err != nil {
				err = errInterrupted // the terminal has closed
			}
			in.add(buffer[:n])
		case in.complete():
			err = io.EOF
		}
	}
	if restoreErr := term.Restore(fd, state); err == io.EOF {
		err = errors.Join(in.err, restoreErr)
	}
	fmt.Fprintln(c.Err)
	value := bytes.TrimRight(in.text, "\n")
	switch lines := bytes.Count(value, []byte("\n")) + 1; {
	case err != nil:
		return nil, err
	case bytes.ContainsFunc(value, isControl):
		return nil, errors.New("the input has a control character, perhaps from an arrow key")
	case lines > 1:
		fmt.Fprintf(c.Err, "read %d lines\n", lines)
		value = append(value, '\n') // OpenSSH rejects a key without it
	}
	return value, nil
}

var errInterrupted = errors.New("interrupted")

// hiddenInput collects the keys that are pressed at a prompt.
type hiddenInput struct {
	text     []byte
	previous byte
	ended    bool
	err      error
}

func (in *hiddenInput) add(keys []byte) {
	const interrupt, endOfFile, backspace, eraseLine, del = 'C' - '@', 'D' - '@', '\b', 'U' - '@', 0x7f
	for _, key := range keys {
		lineEnded := bytes.HasSuffix(in.text, []byte("\n"))
		switch {
		case key == interrupt:
			in.ended, in.err = true, errInterrupted
		case key == endOfFile:
			in.ended = true
		case key == eraseLine:
			in.text = in.text[:bytes.LastIndexByte(in.text, '\n')+1]
		case key == backspace || key == del:
			if _, size := utf8.DecodeLastRune(in.text); !lineEnded {
				in.text = in.text[:len(in.text)-size]
			}
		case len(in.text) > supervisor.MaxSecret: // the rest of the paste is discarded
			in.ended, in.err = true, fmt.Errorf("the value exceeds %s", supervisor.Size(supervisor.MaxSecret))
		case key == '\r' || key == '\n' && in.previous != '\r':
			in.text = append(in.text, '\n')
		case key != '\n':
			in.text = append(in.text, key)
		}
		in.previous = key
	}
}

// complete reports whether a pause ends the input. A PEM block may arrive slowly.
func (in *hiddenInput) complete() bool {
	inBlock := bytes.Count(in.text, []byte("-----BEGIN ")) > bytes.Count(in.text, []byte("-----END "))
	return in.ended || bytes.HasSuffix(in.text, []byte("\n")) && !inBlock
}
