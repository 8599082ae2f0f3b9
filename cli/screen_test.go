package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// terminal opens a pseudoterminal. Output written to tty is read from screen.
func terminal(t *testing.T) (screen, tty *os.File) {
	t.Helper()
	screen, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { screen.Close() })
	if err := unix.IoctlSetPointerInt(int(screen.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	number, err := unix.IoctlGetInt(int(screen.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	tty, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { tty.Close() })
	return screen, tty
}

// Untrusted output is escaped on a terminal and unchanged in a pipe.
func TestControlCharactersAreEscapedOnTerminal(t *testing.T) {
	const said = "\x1b[2Jgone\tü\u202eback\u009b\x9b"
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasSuffix(r.URL.Path, "/logs") {
			fmt.Fprintln(w, "{\"name\": \"a\u202eb\u009bc\x7f\"}")
			return
		}
		for _, part := range []string{said[:10], said[10:], "\n", "\xc3"} { // in the middle of the ü
			line, _ := json.Marshal(map[string][]byte{"data": []byte(part)})
			fmt.Fprintf(w, "%s\n", line)
		}
	}))
	defer s.Close()
	t.Setenv("SUPNODE_ADDR", s.URL)
	const asJSON = "{\n  \"name\": \"a\\u202eb\\u009bc\\u007f\"\n}\n"
	for _, c := range []struct{ line, shown, piped string }{
		{"children logs pool a", `\x1b[2Jgone` + "\tü" + `\u202eback\u009b\x9b` + "\n" + `\xc3`, said + "\n\xc3"},
		{"children logs pool a --raw", said + "\n\xc3", said + "\n\xc3"},
		{"sup show pool -o json", asJSON, "{\n  \"name\": \"a\u202eb\u009bc\x7f\"\n}\n"},
	} {
		screen, tty := terminal(t)
		if status := new(Program).Run(context.Background(), strings.Fields(c.line), IO{In: strings.NewReader(""), Out: tty, Err: io.Discard}); status != 0 {
			t.Errorf("%s: %d", c.line, status)
		}
		all := make([]byte, len(c.shown)+strings.Count(c.shown, "\n"))
		if _, err := io.ReadFull(screen, all); err != nil {
			t.Fatal(err)
		}
		shown := strings.ReplaceAll(string(all), "\r\n", "\n") // added by the terminal
		if shown != c.shown {
			t.Errorf("%s shows %q, not %q", c.line, shown, c.shown)
		}
		if _, out, _ := run(t, c.line, ""); out != c.piped {
			t.Errorf("%s in a pipe: %q", c.line, out)
		}
	}
}
