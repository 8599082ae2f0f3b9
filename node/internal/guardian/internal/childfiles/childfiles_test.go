package childfiles

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"
	"github.com/supnode/supnode/internal/bundle"
	sup "github.com/supnode/supnode/supervisor"
)

var env = map[string]string{"PORT": "80", "NESTED": "${PORT}", "EMPTY": "", "LARGE": strings.Repeat("x", 64<<10)}

func TestExpand(t *testing.T) {
	for text, want := range map[string]string{
		"listen ${PORT}${EMPTY};":  "listen 80;",
		"$PORT $$ $${PORT} $ {":    "$PORT $$ ${PORT} $ {",
		"${NESTED}":                "${PORT}",
		"a\nb ${PROT}":             `line 2: the variable "PROT" is not defined`,
		"${PORT":                   "line 1: ${ does not begin a defined variable",
		"${LARGE}":                 "a command's files are limited",
		"${PORT}\n${PORT:-8080}\n": `line 2: the variable "PORT:-8080" is not defined`,
	} {
		got, err := expand([]byte(text), env, 100, false)
		switch {
		case err == nil && string(got) != want:
			t.Errorf("expand(%q) = %q, want %q", text, got, want)
		case err != nil && !strings.HasPrefix(err.Error(), want):
			t.Errorf("expand(%q) failed with %q, want %q", text, err, want)
		}
	}
	if _, err := expand([]byte("${hunter2}"), env, 100, true); err == nil || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("a secret: %v", err)
	}
}

func FuzzExpand(f *testing.F) {
	f.Add("a ${PORT} $${b} $c")
	f.Fuzz(func(t *testing.T, text string) {
		if got, _ := expand([]byte(text), env, 100, false); len(got) > 100 {
			t.Errorf("%d bytes", len(got))
		}
		escaped := strings.ReplaceAll(text, "${", "$${")
		if got, err := expand([]byte(escaped), env, len(escaped), false); err != nil || string(got) != text {
			t.Errorf("%q became %q, %v", escaped, got, err)
		}
	})
}

func write(t *testing.T, files map[string]sup.File, bundles map[sup.Digest]fstest.MapFS) (dir string, err error) {
	dir = filepath.Join(t.TempDir(), "files")
	from := Sources{Env: env, Secrets: map[string][]byte{"key": []byte("k\x00\n")}, Bundle: func(d sup.Digest) fs.FS { return bundles[d] }}
	return dir, Write(dir, files, from, -1, -1)
}

func TestWrite(t *testing.T) {
	dir, err := write(t, map[string]sup.File{
		"motd":         {Content: new("${PORT}"), Mode: "0644"},
		"tls/key.pem":  {Secret: "key"},
		"tls/app.conf": {From: "file", Expand: true},
		"one":          {From: "file"},
		"conf.d":       {From: "tree", Expand: true},
	}, map[sup.Digest]fstest.MapFS{
		"file": {"app.conf": {Data: []byte("${PORT}"), Mode: 0o555}},
		"tree": {"a/run": {Data: []byte("${PORT}"), Mode: 0o555}, "link": {Data: []byte("a/run"), Mode: fs.ModeSymlink}},
	})
	var got []string
	_ = filepath.Walk(dir, func(path string, info fs.FileInfo, _ error) error {
		data, _ := os.ReadFile(path)
		got = append(got, fmt.Sprintf("%s %s %q", strings.TrimPrefix(path, dir), info.Mode(), data))
		return nil
	})
	want := []string{
		` drwx--x--x ""`, `/conf.d drwx--x--x ""`, `/conf.d/a drwx--x--x ""`, `/conf.d/a/run -rwx------ "80"`, `/conf.d/link Lrwxrwxrwx "80"`,
		`/motd -rw-r--r-- "${PORT}"`, `/one drwx--x--x ""`, `/one/app.conf -rwx------ "${PORT}"`,
		`/tls drwx--x--x ""`, `/tls/app.conf -rw------- "80"`, `/tls/key.pem -rw------- "k\x00\n"`,
	}
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		t.Errorf("Write returned %v, want no error; the files differ (-want +got):\n%s", err, diff)
	}
}

func TestLimits(t *testing.T) {
	many := fstest.MapFS{}
	for i := range bundle.MaxFileEntries {
		many[fmt.Sprint(i)] = &fstest.MapFile{}
	}
	bundles := map[sup.Digest]fstest.MapFS{"full": {"a": {Data: make([]byte, sup.MaxFileBytes)}}, "many": many}
	if _, err := write(t, map[string]sup.File{"a": {From: "full"}}, bundles); err != nil {
		t.Error(err)
	}
	for _, files := range []map[string]sup.File{
		{"a": {From: "full"}, "b": {Secret: "key"}},
		{"a": {From: "many"}},
		{"a": {Content: new(strings.Repeat("${LARGE}", 17)), Expand: true}},
	} {
		if _, err := write(t, files, bundles); err == nil || !strings.Contains(err.Error(), "are limited to 1MiB") {
			t.Errorf("got %v", err)
		}
	}
}
