package reload

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/go-hclog"
)

// kept is a watched file whose contents are accepted unless they are "bad".
type kept struct {
	t     *testing.T
	path  string
	inUse string
	reads int
	said  bytes.Buffer
	*Files
}

func keep(t *testing.T, text string) *kept {
	k := &kept{t: t, path: filepath.Join(t.TempDir(), "file")}
	k.write(text)
	k.Files = &Files{Name: "the file", Paths: []string{k.path}, Log: hclog.New(&hclog.LoggerOptions{Output: &k.said}), Read: func() error {
		k.reads++
		b, err := os.ReadFile(k.path)
		if err == nil && string(b) == "bad" {
			err = errors.New("it is bad")
		}
		if err == nil {
			k.inUse = string(b)
		}
		return err
	}}
	if err := k.Open(); err != nil {
		t.Fatal(err)
	}
	return k
}

func (k *kept) write(text string) {
	k.t.Helper()
	if err := os.WriteFile(k.path, []byte(text), 0o600); err != nil {
		k.t.Fatal(err)
	}
}

// after polls once and returns the active contents and the log output.
func (k *kept) after(asked bool) string {
	k.said.Reset()
	k.poll(asked)
	said := ""
	for line := range strings.Lines(k.said.String()) {
		_, text, _ := strings.Cut(line, "the file")
		said += text
	}
	return k.inUse + ":" + said
}

func TestFailedReloadKeepsPreviousContents(t *testing.T) {
	const wrong = " could not be reloaded; keeping the previous contents: error=\"it is bad\"\n"
	k := keep(t, "one")
	var got []string
	look := func(asked bool) { got = append(got, k.after(asked)) }
	look(false)
	k.write("two")
	look(false)
	k.write("bad")
	look(false) // it may be half written
	look(false)
	look(false) // logged once
	look(true)  // and reported on request
	k.write("two")
	look(false)
	want := []string{"one:", "two: reloaded\n", "two:", "two:" + wrong, "two:", "two:" + wrong, "two: reloaded\n"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
	if err := os.Remove(k.path); err != nil {
		t.Fatal(err)
	}
	if now := k.after(true); !strings.HasPrefix(now, "two: could not be reloaded") || !strings.Contains(now, "no such file") {
		t.Error(now)
	}
}

func TestPipeIsReadOnce(t *testing.T) {
	k := keep(t, "one")
	if err := errors.Join(os.Remove(k.path), syscall.Mkfifo(k.path, 0o600)); err != nil {
		t.Fatal(err)
	}
	k.seen = digest(k.Paths)
	if now := k.after(true); now != "one:" || k.reads != 1 {
		t.Errorf("%q after %d readings", now, k.reads)
	}
}

func TestCertificateExpiryWarnsTwice(t *testing.T) {
	end := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	const day = 24 * time.Hour
	told := func(life time.Duration, before ...time.Duration) (texts []string) {
		var due notices
		c := Certificate{Field: "rpc.tls.cert", Path: "n1.pem", From: end.Add(-life), Until: end, Renew: "renew it"}
		for _, b := range before {
			texts = append(texts, due.next([]Certificate{c}, end.Add(-b))...)
		}
		return texts
	}
	const what, at = "the certificate n1.pem (rpc.tls.cert) ", "on 2030-01-01T00:00:00Z"
	if diff := cmp.Diff([]string{
		what + "expires in 29 days, " + at + ": renew it",
		what + "expires in 6 days, " + at + ": renew it",
		what + "expired " + at + ", and new connections fail: renew it",
	}, told(365*day, 100*day, 31*day, 30*day-1, 29*day, 7*day-1, day, 0, -day)); diff != "" {
		t.Error(diff)
	}
	// A one-day certificate gets a warning at startup, and again only if it is not renewed in time.
	if diff := cmp.Diff([]string{
		what + "expires in 23 hours, " + at + ": renew it",
		what + "expires in 5 hours, " + at + ": renew it",
	}, told(day, 23*time.Hour, 12*time.Hour, 23*time.Hour, 8*time.Hour, 5*time.Hour, 4*time.Hour)); diff != "" {
		t.Error(diff)
	}
}
