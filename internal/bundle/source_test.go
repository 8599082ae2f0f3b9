package bundle

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
)

const examplePEM = "-----BEGIN PRIVATE KEY-----\nExampleKeyMaterial\n-----END PRIVATE KEY-----\n"

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

// tarOfDir archives a directory with its modes, as tar does.
func tarOfDir(dir string) []byte {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	must(0, errors.Join(w.AddFS(os.DirFS(dir)), w.Close()))
	return b.Bytes()
}

func TestPrivateFilesAreRefused(t *testing.T) {
	for _, c := range []struct {
		name, content string
		mode          fs.FileMode
		why           string
	}{
		{".env.production", "A=b", 0o644, "usually holds secrets"},
		{".env~", "A=b", 0o644, "usually holds secrets"},
		{".env copy", "A=b", 0o644, "usually holds secrets"},
		{".env2", "A=b", 0o644, "usually holds secrets"},
		{"notepad.pem", "\uFEFF" + examplePEM, 0o644, "a private key"},
		{"values.yaml", "key: |\n  " + strings.ReplaceAll(examplePEM, "\n", "\n  "), 0o644, "a private key"},
		{"PROD.ENV", "A=b", 0o644, "usually holds secrets"},
		{".npmrc", "//registry.example.com/:_authToken=abc", 0o644, "a registry token"},
		{".npmrc", "save-exact=true\n//registry.example.com/:_authToken=${TOKEN}", 0o644, ""},
		{"conf/prod.env", "A=b", 0o644, "usually holds secrets"},
		{"tls.pem", "-----BEGIN CERTIFICATE-----\n" + examplePEM, 0o644, "a private key"},
		{"account.json", `{"private_key": "` + strings.ReplaceAll(examplePEM, "\n", `\n`) + `"}`, 0o644, "a private key"},
		{"token", "x", 0o600, "mode 0600"},
		{"token", "x", 0o640, "mode 0640"},
		{".env.example", "A=", 0o644, ""},
		{".env/pyvenv.cfg", "x", 0o644, ""},
		{"node_modules/tls/test/key.pem", examplePEM, 0o644, ""},
		{"parser.js", `if (s == "-----BEGIN PRIVATE KEY-----") {}`, 0o644, ""},
		{"blobs/sha256/" + strings.Repeat("0", 64), "x", 0o600, ""},
		{"run", "x", 0o700, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := writeTree(t, map[string]string{"index.html": "x", c.name: c.content})
			must(0, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error { return os.Chmod(path, 0o755) }))
			must(0, os.Chmod(filepath.Join(dir, c.name), c.mode))
			archive := tarOfDir(dir)
			beside := writeTree(t, map[string]string{"app.tar": string(archive)})
			store := must(OpenStore(t.TempDir()))
			_, err := store.Put(Reviewed(bytes.NewReader(archive)), "")
			wantError(t, err, c.why)
			for path, ignoreDir := range map[string]string{dir: dir, beside + "/app.tar": beside} {
				_, err := Open(path)
				wantError(t, err, c.why)
				must(0, os.WriteFile(filepath.Join(ignoreDir, IgnoreFile), []byte("!"+c.name), 0o600))
				must(store.Put(Reviewed(bytes.NewReader(archive)), must(Open(path)).Digest))
			}
		})
	}
}

func TestPrivateFileOnItsOwn(t *testing.T) {
	dir := writeTree(t, map[string]string{"key.pem": examplePEM, "db.yaml": "password: x", "app*": "x"})
	_, err := OpenAs(dir+"/key.pem", "tls")
	wantError(t, err, `"!key.pem"`)
	if must(Open(dir+"/db.yaml")).Warning == "" || must(Open(dir+"/app")).Warning != "" {
		t.Error("only the private data file needs a warning")
	}
}

func TestLinksThatLeadNowhere(t *testing.T) {
	for target, want := range map[string]string{"../app": "", "/usr/bin/python3": "", "../../shared": "outside the bundle", "DIR/app": "make the link relative"} {
		dir := writeTree(t, map[string]string{"app": "", "bin/x": ""})
		must(0, os.Symlink(strings.Replace(target, "DIR", dir, 1), dir+"/bin/link"))
		_, err := Open(dir)
		wantError(t, err, want)
	}
}

func TestCompressedArchivesAsToolsWriteThem(t *testing.T) {
	plain := tarOf(tar.Header{Name: "a"})
	gzipped := func(data []byte) []byte {
		var b bytes.Buffer
		w := gzip.NewWriter(&b)
		must(w.Write(data))
		must(0, w.Close())
		return b.Bytes()
	}
	zstded := must(zstd.NewWriter(nil)).EncodeAll(plain, nil)
	enlarged := func(archive []byte, by int) []byte { // prepends metadata
		if archive[0] != 0x1f {
			return slices.Concat(binary.LittleEndian.AppendUint32([]byte("\x50\x2a\x4d\x18"), uint32(by-8)), make([]byte, by-8), archive)
		}
		return slices.Concat(archive[:3], []byte{8}, archive[4:10], bytes.Repeat([]byte("n"), by-1), []byte{0}, archive[10:])
	}
	want, store := must(Verify(bytes.NewReader(plain), "")), must(OpenStore(t.TempDir()))
	for _, archive := range [][]byte{
		gzipped(plain), zstded,
		slices.Concat(gzipped(plain[:700]), gzipped(plain[700:])), // bgzip
		enlarged(zstded, 12), // pzstd
	} {
		for _, padding := range []int{0, 1, 3, 9, 10240, 2 * bufferSize} {
			padded := append(bytes.Clone(archive), make([]byte, padding)...)
			if padding > 0 && padding < 10 { // so few zeros occur only at the end of a block
				padded = append(enlarged(archive, 512-len(padded)), make([]byte, padding)...)
			}
			if _, err := store.Put(bytes.NewReader(padded), want.Digest); err != nil {
				t.Errorf("%.4x with %d zeros: %v", archive, padding, err)
			} else if !bytes.Equal(must(os.ReadFile(store.path(want.Digest))), padded) {
				t.Errorf("%.4x with %d zeros was stored in part", archive, padding)
			}
		}
	}
	badChecksum := append(gzipped(plain), 0, 0)
	badChecksum[len(badChecksum)-10]++
	for archive, want := range map[string]string{
		string(badChecksum): "checksum", "PK\x03\x04": "zip", "\xfd7zXZ\x00": "xz", "\x28\xb5\x2f\xfd\x00\x88\x01\x00\x00": "--long",
	} {
		_, err := Verify(strings.NewReader(archive), "")
		wantError(t, err, want)
	}
}

func TestZipsOfOtherSystems(t *testing.T) {
	open := func(headers ...zip.FileHeader) (*Source, error) {
		var b bytes.Buffer
		w := zip.NewWriter(&b)
		for _, h := range headers {
			if file := must(w.CreateHeader(&h)); !strings.HasSuffix(h.Name, `\`) {
				must(io.WriteString(file, "x"))
			}
		}
		must(0, w.Close())
		return Open(writeTree(t, map[string]string{"a.zip": b.String()}) + "/a.zip")
	}
	got := must(open(zip.FileHeader{Name: `public\`}, zip.FileHeader{Name: `public\index.html`}, zip.FileHeader{Name: "__MACOSX/._public"}))
	if want := must(Open(writeTree(t, map[string]string{"public/index.html": "x"}))); got.Summary != want.Summary {
		t.Errorf("got %+v, want %+v", got.Summary, want.Summary)
	}
	for want, h := range map[string]zip.FileHeader{"leaves the tree": {Name: `..\x`}, "encrypted": {Name: "a", Flags: 1}, "code page": {Name: "caf\x82"}} {
		_, err := open(h)
		wantError(t, err, want)
	}
}

func TestIgnoreFileAsPeopleWriteIt(t *testing.T) {
	want := must(Open(writeTree(t, map[string]string{"app": ""})))
	for text, problem := range map[string]string{
		"\xff\xfel\x00o\x00g\x00\r\x00\n\x00": "", "\ufefflog/\r\n": "", "x\rlog\r": "", "# caf\xe9\n  # note\n/log": "",
		"#\x00\xe5\x65\n\x00l\x00o\x00g\x00": "NUL byte", "\xe5\x65\x2c\x67\n\x00l\x00o\x00g\x00": "NUL byte",
		`log\old`: "backslash", `log\`: "backslash", "log # old": "own line", "[log": "`[log` is invalid",
	} {
		got, err := Open(writeTree(t, map[string]string{"app": "", "log/old": "", IgnoreFile: text}))
		if wantError(t, err, problem); err == nil && got.Summary != want.Summary {
			t.Errorf("%q: got %+v, want %+v", text, got.Summary, want.Summary)
		}
	}
}

func TestIgnoredDirectoryIsSearchedOnlyForExceptions(t *testing.T) {
	root := writeTree(t, map[string]string{"data/pg/x": ""})
	for exception, want := range map[string]bool{
		".env": false, "data": false, "src/*": false, "*/other/x": false, "data/pg/x": true, "*/*/x": true, "**/x": true, "data/**": true,
	} {
		if got := must(parseIgnoreFile([]byte("!"+exception))).includesBelow(root, "data/pg"); got != want {
			t.Errorf("!%s: got %t", exception, got)
		}
	}
	// Root can read any directory, but not a missing one.
	rules := must(parseIgnoreFile([]byte("!**/x\n!named/x")))
	if rules.includesBelow(root, "unreadable") || !rules.includesBelow(root, "named") {
		t.Error("an unreadable directory must be searched only if an exception names it")
	}
}

func FuzzIgnoreFile(f *testing.F) {
	f.Add("*\n!src/**/*.go\n!.env\n", "src/a")
	f.Fuzz(func(t *testing.T, text, name string) {
		rules, err := parseIgnoreFile([]byte(text))
		if err != nil {
			return
		}
		if named, below := rules.includesByName(name), rules.includesBelow("/nonexistent", name); (named || below) && !rules.Exclusions() {
			t.Errorf("%q is included without an exception", name)
		}
	})
}
