package cli

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
)

func TestPipedSecret(t *testing.T) {
	for _, c := range []struct{ in, want, note string }{
		{"pw\n", "pw\n", ""},
		{"pw\r\n", "pw\n", "removed"},
		{"\ufeffpw", "pw", "removed"},
		{"\xff\xfep\x00w\x00\r\x00\n\x00", "pw\n", "removed"},
		{"pw \r\n", "pw \n", "spaces"},
		{"pw\n\n", "pw\n\n", "blank lines"},
		{"a\r\nb\r\n", "a\r\nb\r\n", "Windows"},
		{"\xff\xfe\x91\x52\x17\x80", "\xff\xfe\x91\x52\x17\x80", ""},
		{"\x01\x02\r\n", "\x01\x02\r\n", ""},
	} {
		for raw, want := range map[bool]string{false: c.want, true: c.in} {
			var note bytes.Buffer
			cmd := command{IO: IO{In: strings.NewReader(c.in), Err: &note}}
			got, err := cmd.readSecret(t.Context(), "db", raw)
			if err != nil || string(got) != want || (note.Len() == 0) != (raw || c.note == "") || !raw && !strings.Contains(note.String(), c.note) {
				t.Errorf("%q, raw %t: got %q, %v and %q", c.in, raw, got, err, &note)
			}
		}
	}
}

func TestSecretAtThePrompt(t *testing.T) {
	const pem = "-----BEGIN KEY-----\nabc\n-----END KEY-----\n"
	long := strings.Repeat("x", 9000)
	for name, c := range map[string]struct{ keys, want, problem string }{
		"edited":      {"old\x15pä\x7fw\r", "pw", ""},
		"pasted":      {strings.ReplaceAll(pem, "\n", "\r"), pem, ""},
		"CRLF":        {"a\r\nb\r\n", "a\nb\n", ""},
		"long":        {long + "\r", long, ""},
		"too long":    {strings.Repeat("line\r", supervisor.MaxSecret/4), "", "exceeds"},
		"blank":       {"\r", "", "empty"},
		"arrow":       {"pw\x1b[D\r", "", "arrow key"},
		"interrupted": {"pw\x03", "", "interrupted"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			screen, tty := terminal(t)
			echoes := func() bool {
				state, err := unix.IoctlGetTermios(int(tty.Fd()), unix.TCGETS)
				return err != nil || state.Lflag&unix.ECHO != 0
			}
			var got []byte
			done := make(chan error, 1)
			go func() {
				var err error
				got, err = (&command{IO: IO{In: tty, Err: io.Discard}}).readSecret(t.Context(), "db", false)
				done <- err
			}()
			await.True(t, "the echo is off", func() bool { return !echoes() })
			if _, err := screen.WriteString(c.keys); err != nil {
				t.Fatal(err)
			}
			if err := <-done; string(got) != c.want || (err == nil) != (c.problem == "") || err != nil && !strings.Contains(err.Error(), c.problem) {
				t.Errorf("got %.50q and %v", got, err)
			}
			if left, _ := unix.IoctlGetInt(int(tty.Fd()), unix.TIOCINQ); left > 0 || !echoes() {
				t.Errorf("%d bytes are left for the shell, or the echo is still off", left)
			}
		})
	}
}

func TestPauseDoesNotEndAPEMBlock(t *testing.T) {
	var in hiddenInput
	for i, line := range []string{"-----BEGIN KEY-----\r", "abc\r", "-----END KEY-----", "\r"} {
		if in.add([]byte(line)); in.complete() != (i == 3) {
			t.Errorf("complete is %t after %q", in.complete(), line)
		}
	}
}
