package cli

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
)

// putSecret runs secrets put with the input in, and returns the value that it has sent.
func putSecret(t *testing.T, in io.Reader, flags ...string) (status int, value, stderr string) {
	sent := make(chan []byte, 1)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			body, _ := io.ReadAll(r.Body)
			sent <- body
		}
		io.WriteString(w, `{"name": "db", "version": 1, "key": "k"}`)
	}))
	var errs bytes.Buffer
	status = new(Program).Run(t.Context(), append([]string{"secrets", "put", "db", "--addr", s.URL}, flags...), IO{In: in, Out: io.Discard, Err: &errs})
	s.Close()
	close(sent)
	return status, string(<-sent), errs.String()
}

func TestPipedSecret(t *testing.T) {
	for _, c := range []struct{ in, want, note string }{
		{"pw\n", "pw\n", ""},
		{"pw\r\n", "pw\n", "removed"},
		{"\ufeffpw", "pw", "removed"},
		{"\xff\xfep\x00w\x00\r\x00\n\x00", "\xff\xfep\x00w\x00\r\x00\n\x00", "UTF-16"},
		{"pw\r", "pw\n", "removed"},
		{"\ufeff\x91\r\n", "\ufeff\x91\r\n", ""},
		{"pw \r\n", "pw \n", "spaces"},
		{"pw\n\n", "pw\n\n", "blank lines"},
		{"a\r\nb\r\n", "a\r\nb\r\n", "Windows"},
		{"\xff\xfe\x91\x52\x17\x80", "\xff\xfe\x91\x52\x17\x80", "UTF-16"},
		{"\x01\x02\r\n", "\x01\x02\r\n", ""},
	} {
		for raw, want := range map[bool]string{false: c.want, true: c.in} {
			status, got, note := putSecret(t, strings.NewReader(c.in), fmt.Sprint("--raw=", raw))
			if status != 0 || got != want || (note == "") != (raw || c.note == "") || !raw && !strings.Contains(note, c.note) {
				t.Errorf("%q, raw %t: got %q, status %d and %q", c.in, raw, got, status, note)
			}
		}
	}
}

func TestSecretAtThePrompt(t *testing.T) {
	const pem = "-----BEGIN KEY-----\nabc\n-----END KEY-----\n"
	const pause = "\x00" // stands for a pause that would end other input
	long := strings.Repeat("x", 9000)
	for name, c := range map[string]struct{ keys, want, problem string }{
		"edited":      {"old\x15pä\x7fw\r", "pw", ""},
		"pasted":      {strings.ReplaceAll(pem, "\n", "\r"), pem, ""},
		"slow PEM":    {"-----BEGIN KEY-----\r" + pause + "abc\r-----END KEY-----" + pause + "\r", pem, ""},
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
			var status int
			var got, errs string
			done := make(chan struct{})
			go func() {
				defer close(done)
				status, got, errs = putSecret(t, tty)
			}()
			await.True(t, "the echo is off", func() bool { return !echoes() })
			for i, keys := range strings.Split(c.keys, pause) {
				if i > 0 {
					time.Sleep(500 * time.Millisecond)
				}
				if _, err := screen.WriteString(keys); err != nil {
					t.Fatal(err)
				}
			}
			if <-done; got != c.want || (status == 0) != (c.problem == "") || !strings.Contains(errs, c.problem) {
				t.Errorf("got %.50q, status %d and %q", got, status, errs)
			}
			if left, _ := unix.IoctlGetInt(int(tty.Fd()), unix.TIOCINQ); left > 0 || !echoes() {
				t.Errorf("%d bytes are left for the shell, or the echo is still off", left)
			}
		})
	}
}

func TestBackupPasswordInAnotherEncodingIsRefused(t *testing.T) {
	setUp := func(file string) (sent, stderr string) {
		requests := make(chan []byte, 1)
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method != http.MethodGet {
				body, _ := io.ReadAll(r.Body)
				requests <- body
			}
			io.WriteString(w, `{}`)
		}))
		var errs bytes.Buffer
		args := []string{"backups", "setup", "s3:bucket", "--env-file", "-", "--addr", s.URL}
		new(Program).Run(t.Context(), args, IO{In: strings.NewReader(file), Out: io.Discard, Err: &errs})
		s.Close()
		close(requests)
		return string(<-requests), errs.String()
	}
	sent, stderr := setUp("# caf\xe9\r\nRESTIC_PASSWORD=gr\xfc\xdfe\r\n")
	if sent != "" || !strings.Contains(stderr, "line 2: this is not UTF-8") || !strings.Contains(stderr, "U+FFFD") {
		t.Errorf("a password in Windows-1252: sent %q and printed %q, want a refusal with the line and the remedy", sent, stderr)
	}
	if sent, stderr := setUp("# caf\xe9\r\nRESTIC_PASSWORD=sesame\r\n"); !strings.Contains(sent, `"sesame"`) {
		t.Errorf("a comment in Windows-1252: sent %q and printed %q, want the password to be sent", sent, stderr)
	}
}
