package bundle

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/supnode/supnode/internal/host/diskspace"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// writeTree creates files. A name that ends in * is executable, and content that begins with ->
// makes a link.
func writeTree(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, content := range files {
		name, executable := strings.CutSuffix(name, "*")
		path, mode := filepath.Join(dir, name), fs.FileMode(0o600)
		if executable {
			mode = 0o700
		}
		err := os.MkdirAll(filepath.Dir(path), 0o755)
		if target, link := strings.CutPrefix(content, "->"); link {
			err = errors.Join(err, os.Symlink(target, path))
		} else {
			err = errors.Join(err, os.WriteFile(path, []byte(content), mode))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// tarOf returns an archive in which each file holds its own name.
func tarOf(headers ...tar.Header) []byte {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, h := range headers {
		if h.Typeflag == 0 {
			h.Typeflag, h.Size = tar.TypeReg, int64(len(h.Name))
		}
		must(0, w.WriteHeader(&h))
		if h.Size > MaxSize {
			return b.Bytes()
		}
		must(io.WriteString(w, h.Name[:h.Size]))
	}
	must(0, w.Close())
	return b.Bytes()
}

func packed(s *Source) []byte {
	var b bytes.Buffer
	must(0, s.Pack(&b, nil))
	return b.Bytes()
}

func TestDigestCoversOnlyContents(t *testing.T) {
	base := must(Open(writeTree(t, map[string]string{"a*": "a", "d/b": "d/b", "l": "->/bin/sh"})))
	// Digests are stored in specs, so their definition can never change.
	if want := "sha256:1ccc849d3b5668b2c7266666006b9668bff09a5f1ce08e836c475915f88bda25"; string(base.Digest) != want || base.Size != 4 || base.Entries != 4 {
		t.Errorf("got %+v, want digest %s", base.Summary, want)
	}
	var zipped bytes.Buffer
	z := zip.NewWriter(&zipped)
	for name, mode := range map[string]fs.FileMode{"a": 0o755, "d/b": 0o644, "l": fs.ModeSymlink} {
		h := &zip.FileHeader{Name: name}
		h.SetMode(mode)
		must(io.WriteString(must(z.CreateHeader(h)), strings.Replace(name, "l", "/bin/sh", 1)))
	}
	must(0, z.Close())
	archives := writeTree(t, map[string]string{"x.zip": zipped.String(), "x.jar": zipped.String(), "x.tar.zst": string(packed(base)), "x.tar": string(tarOf(
		tar.Header{Name: "l", Typeflag: tar.TypeSymlink, Linkname: "/bin/sh"}, tar.Header{Name: "d/b", Uid: 7}, tar.Header{Name: "a", Mode: 0o4711},
	))})
	for _, name := range []string{"x.zip", "x.tar", "x.tar.zst"} {
		if got := must(Open(filepath.Join(archives, name))); got.Summary != base.Summary {
			t.Errorf("%s: got %+v, want %+v", name, got.Summary, base.Summary)
		}
	}
	if jar := must(Open(filepath.Join(archives, "x.jar"))); jar.Entries != 1 {
		t.Errorf("a JAR has %d entries", jar.Entries)
	}
	for _, files := range []map[string]string{
		{"a": "a", "d/b": "d/b", "l": "->/bin/sh"}, {"a*": "A", "d/b": "d/b", "l": "->/bin/sh"},
		{"a*": "a", "d/c": "d/b", "l": "->/bin/sh"}, {"a*": "a", "d/b": "d/b", "l": "/bin/sh"},
	} {
		if must(Open(writeTree(t, files))).Digest == base.Digest {
			t.Errorf("%v has the same digest", files)
		}
	}
}

func TestPackingIgnoresFiles(t *testing.T) {
	want := must(Open(writeTree(t, map[string]string{"app": "", "log/keep": ""})))
	files := map[string]string{"app": "", "log/keep": "", "log/old": "", ".git/HEAD": "", "log/.DS_Store": "", ".env": ""}
	if _, err := Open(writeTree(t, files)); err == nil || !strings.Contains(err.Error(), `"!.env"`) {
		t.Errorf(".env was not refused: %v", err)
	}
	files[IgnoreFile] = "# comment\n.env\nlog\n!log/keep\n"
	if got := must(Open(writeTree(t, files))); got.Summary != want.Summary {
		t.Errorf("got %+v, want %+v", got.Summary, want.Summary)
	}
	files[IgnoreFile] += "!.env\n"
	if got := must(Open(writeTree(t, files))); got.Entries != want.Entries+1 {
		t.Errorf("got %d entries with .env", got.Entries)
	}
}

func TestClusterKeysAreNeverPacked(t *testing.T) {
	dir := writeTree(t, map[string]string{"app": "a", "prod/" + ClusterMarker: "", "prod/n1/n1-key.pem": "key", IgnoreFile: "!prod"})
	if got, want := must(Open(dir)), must(Open(writeTree(t, map[string]string{"app": "a"}))); got.Summary != want.Summary {
		t.Errorf("got %+v, want %+v", got.Summary, want.Summary)
	}
	if _, err := Open(filepath.Join(dir, "prod")); err == nil || !strings.Contains(err.Error(), "keys") {
		t.Errorf("the cluster's directory was not refused: %v", err)
	}
}

func TestDotEnvMustBeIncludedByName(t *testing.T) {
	for patterns, packed := range map[string]bool{
		"*\n!src": false, "*\n!src/*": false, "*\n!src\n!src/.env": true, "!**/.env": true,
	} {
		_, err := Open(writeTree(t, map[string]string{"src/app": "", "src/.env": "", IgnoreFile: patterns}))
		if packed && err != nil || !packed && (err == nil || !strings.Contains(err.Error(), `"!src/.env"`)) {
			t.Errorf("%q: got %v", patterns, err)
		}
	}
}

func TestPackDetectsChanges(t *testing.T) {
	dir := writeTree(t, map[string]string{"a": "1"})
	source := must(Open(dir))
	must(0, os.WriteFile(filepath.Join(dir, "a"), []byte("2"), 0o600))
	if _, err := Verify(bytes.NewReader(packed(source)), source.Digest); err == nil || !strings.Contains(err.Error(), "changed") {
		t.Errorf("the receiver got %v", err)
	}
	must(0, os.WriteFile(filepath.Join(dir, "a"), []byte("22"), 0o600))
	if err := source.Pack(io.Discard, nil); err == nil || !strings.Contains(err.Error(), "changed") {
		t.Errorf("got %v", err)
	}
}

var badArchives = map[string][]byte{
	"leaves the tree": tarOf(tar.Header{Name: "a/../../x"}),
	`"/x" leaves`:     tarOf(tar.Header{Name: "/x"}),
	`"../x" leaves`:   tarOf(tar.Header{Name: "a", Typeflag: tar.TypeLink, Linkname: "../x"}),
	"as a directory":  tarOf(tar.Header{Name: "l", Typeflag: tar.TypeSymlink, Linkname: ".."}, tar.Header{Name: "l/x"}),
	"twice":           tarOf(tar.Header{Name: "l", Typeflag: tar.TypeSymlink, Linkname: "../x"}, tar.Header{Name: "./l"}),
	"earlier file":    tarOf(tar.Header{Name: "l", Typeflag: tar.TypeSymlink, Linkname: "../x"}, tar.Header{Name: "h", Typeflag: tar.TypeLink, Linkname: "l"}),
	"device":          tarOf(tar.Header{Name: "null", Typeflag: tar.TypeChar}),
	"too long":        tarOf(tar.Header{Name: strings.Repeat("x", 256)}),
	"too large":       tarOf(tar.Header{Name: "big", Typeflag: tar.TypeReg, Size: MaxSize + 1}),
	"empty":           tarOf(),
	"not a tar file":  bytes.Repeat([]byte("text"), 500),
}

func TestBadArchivesChangeNothing(t *testing.T) {
	dir := t.TempDir()
	store := must(OpenStore(dir))
	for want, archive := range badArchives {
		_, err := store.Put(bytes.NewReader(archive), "")
		if !errors.Is(err, ErrInvalid) && !errors.Is(err, ErrTooLarge) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	source := must(Open(writeTree(t, map[string]string{"a": "a", "b": "b"})))
	for _, archive := range [][]byte{packed(source), tarOf(tar.Header{Name: "a"}, tar.Header{Name: "b"})} {
		for n := range len(archive) {
			if _, err := Verify(bytes.NewReader(archive[:n]), ""); !errors.Is(err, ErrInvalid) {
				t.Fatalf("the first %d of %d bytes: %v", n, len(archive), err)
			}
		}
		interrupted := io.MultiReader(bytes.NewReader(archive[:len(archive)/2]), iotest.ErrReader(io.ErrClosedPipe))
		if _, err := store.Put(interrupted, ""); !errors.Is(err, io.ErrClosedPipe) {
			t.Errorf("interrupted: %v", err)
		}
		if _, err := store.Put(bytes.NewReader(archive), "sha256:other"); !errors.Is(err, ErrInvalid) {
			t.Errorf("wrong digest: %v", err)
		}
	}
	if left := must(os.ReadDir(dir)); len(left) > 0 {
		t.Errorf("the store contains %v", left)
	}
}

func fakeSpace(t *testing.T, fits func(size int64) bool) {
	t.Cleanup(func() { checkSpace, checkStartSpace = diskspace.Check, diskspace.CheckStart })
	checkSpace = func(_ string, size int64) error {
		if fits(size) {
			return nil
		}
		return diskspace.ErrNoSpace
	}
	checkStartSpace = checkSpace
}

func anySpace(int64) error { return nil }

func TestFullDiskIsRefused(t *testing.T) {
	dir := t.TempDir()
	store, cache := must(OpenStore(dir)), must(OpenCache(t.TempDir()))
	archive := append(tarOf(tar.Header{Name: "a"}), make([]byte, 2*syncStep)...)
	spare := int64(syncStep / 2)
	fakeSpace(t, func(size int64) bool { spare -= size; return spare >= 0 }) // fills during the write
	if _, err := store.Put(bytes.NewReader(archive), ""); !errors.Is(err, diskspace.ErrNoSpace) || len(must(os.ReadDir(dir))) > 0 {
		t.Errorf("store: %v", err)
	}
	if err := cache.Add(bytes.NewReader(archive), Summary{}, time.Now(), false); !errors.Is(err, diskspace.ErrNoSpace) {
		t.Errorf("cache: %v", err)
	}
}

func TestWritableCopyReservesSpace(t *testing.T) {
	const size = 1 << 20
	source, cache := must(Open(writeTree(t, map[string]string{"a": strings.Repeat("x", size)}))), must(OpenCache(t.TempDir()))
	must(0, cache.Add(bytes.NewReader(packed(source)), source.Summary, time.Now(), false))
	fakeSpace(t, func(n int64) bool { return n <= 3*size/2 })
	_, written, err := cache.tempDir(source.Summary, anySpace) // another copy is in progress
	must(0, err)
	if _, _, err := cache.Copy(t.Context(), source.Digest, -1, -1); !errors.Is(err, diskspace.ErrNoSpace) {
		t.Errorf("two copies in the space of one: %v", err)
	}
	written()
	if _, _, err := cache.Copy(t.Context(), source.Digest, -1, -1); err != nil {
		t.Error(err)
	}
}

func TestUnpackDetectsDamageToAStoredArchive(t *testing.T) {
	dir, intact := t.TempDir(), tarOf(tar.Header{Name: "app"})
	damaged := bytes.Clone(intact)
	damaged[512]++ // the file's content, for which tar has no checksum
	store := must(OpenStore(dir))
	want := must(store.Put(bytes.NewReader(intact), ""))
	for _, store := range []*Store{store, must(OpenStore(dir))} {
		cache := must(OpenCache(t.TempDir()))
		if err := cache.Add(store.Checked(want.Digest, bytes.NewReader(damaged)), want, time.Now(), false); !errors.Is(err, ErrInvalid) {
			t.Errorf("got %v", err)
		}
		must(0, cache.Add(store.Checked(want.Digest, bytes.NewReader(intact)), want, time.Now(), false))
	}
}

func TestTreeIsRepairedInPlace(t *testing.T) {
	source := must(Open(writeTree(t, map[string]string{"app*": "program", "lib/a/b": "b", "conf": "c", "cache": "old", "link": "->app"})))
	cache, d := must(OpenCache(t.TempDir())), source.Digest
	add := func() { must(0, cache.Add(bytes.NewReader(packed(source)), source.Summary, time.Now(), false)) }
	add()
	dir, _ := cache.Dir(d)
	before := must(os.Stat(dir))
	replace := func(name, content string) error {
		return errors.Join(os.Remove(dir+name), os.WriteFile(dir+name, []byte(content), 0o555))
	}
	for name, damage := range map[string]func() error{
		"directory": func() error { return os.RemoveAll(dir + "/lib") },
		"link":      func() error { return os.Remove(dir + "/link") },
		"emptied":   func() error { return replace("/conf", "") },
		"truncated": func() error { return replace("/app", "pro") },
		"listing":   func() error { return errors.Join(os.Truncate(dir+listingSuffix, 0), os.Remove(dir+"/conf")) },
	} {
		if must(0, damage()); cache.Damage(d) == nil {
			t.Errorf("%s: the damage was not found", name)
		}
		if add(); cache.Damage(d) != nil || must(Open(dir)).Digest != d || !os.SameFile(before, must(os.Stat(dir))) {
			t.Errorf("%s: the tree was not repaired in place", name)
		}
	}
	if must(0, replace("/cache", "rewritten")); cache.Damage(d) != nil {
		t.Error("a file that a command has rewritten counts as damage")
	}
}

func TestStoreSparesOfferedArchives(t *testing.T) {
	dir := filepath.Join(t.TempDir(), StoreDir)
	d := must(must(OpenStore(dir)).Put(bytes.NewReader(tarOf(tar.Header{Name: "a"})), "")).Digest
	store := must(OpenStore(dir))
	read := time.Now()
	if !store.Offer(d) || store.Remove(d, read) != nil || !store.Has(d) {
		t.Fatal("an archive was removed although it was offered later")
	}
	if store.Remove(d, time.Now().Add(time.Second)) != nil || store.Has(d) {
		t.Fatal("the archive was not removed")
	}
}

func TestCacheLifecycle(t *testing.T) {
	actual := bootIDFile
	defer func() { bootIDFile = actual }()
	bootIDFile = filepath.Join(writeTree(t, map[string]string{"id": "1"}), "id")
	source := must(Open(writeTree(t, map[string]string{"bin/app*": "x", "python": "->/usr/bin/python3"})))
	root, modified, d := t.TempDir(), time.Unix(1e9, 0), source.Digest
	must(0, must(OpenCache(root)).Add(bytes.NewReader(packed(source)), source.Summary, modified, false))
	cache := must(OpenCache(root))
	dir, ok := cache.Dir(d)
	if !ok || must(Open(dir)).Digest != d {
		t.Fatal("the tree differs from its source")
	}
	copied, remove, err := cache.Copy(t.Context(), d, -1, -1)
	must(0, err)
	for dir, mode := range map[string]fs.FileMode{dir: 0o555, copied: 0o755} {
		if info := must(os.Stat(filepath.Join(dir, "bin/app"))); info.Mode() != mode || !info.ModTime().Equal(modified) {
			t.Errorf("%s: mode %s, modified %s", dir, info.Mode(), info.ModTime())
		}
	}
	if mode := must(os.Stat(copied)).Mode().Perm(); mode != 0o700 {
		t.Errorf("other users can read the writable copy: %s", mode)
	}
	must(0, errors.Join(os.Chmod(filepath.Join(copied, "bin"), 0o500), remove()))
	release, later := cache.Use(d), time.Now().Add(time.Hour)
	if must(0, cache.Remove(d, later)); len(cache.Digests()) != 1 {
		t.Error("a tree in use was removed")
	}
	release()
	if must(0, cache.Remove(d, later)); len(must(os.ReadDir(root))) != 1 {
		t.Error("an unused tree remains")
	}
	must(0, cache.Add(bytes.NewReader(packed(source)), source.Summary, modified, false))
	must(0, os.WriteFile(bootIDFile, []byte("2"), 0o600))
	if _, ok := must(OpenCache(root)).Dir(d); ok {
		t.Error("an unsynced tree survived a restart of the host")
	}
}

func TestCheckPlatform(t *testing.T) {
	pad := strings.Repeat("\x00", 14)
	dir := writeTree(t, map[string]string{
		"linux/arm64": "\x7fELF" + pad + "\xb7\x00", "macOS": "\xcf\xfa\xed\xfe" + pad + pad, "Windows": "MZ\x90\x00" + pad + pad, "script": "#!/bin/sh" + pad,
	})
	for _, name := range []string{"linux/arm64", "macOS", "Windows"} {
		if err := CheckPlatform(filepath.Join(dir, name), "amd64"); err == nil || !strings.Contains(err.Error(), "built for "+name) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if err := errors.Join(CheckPlatform(dir+"/linux/arm64", "arm64"), CheckPlatform(dir+"/script", "amd64")); err != nil {
		t.Error(err)
	}
}

// withChecksums repairs the tar headers in an archive, since hardly any mutation would get past them.
func withChecksums(archive []byte) []byte {
	archive = bytes.Clone(archive)
	for block := range slices.Chunk(archive, 512) {
		if len(block) < 512 || string(block[257:262]) != "ustar" {
			continue
		}
		copy(block[148:], "        ")
		sum := 0
		for _, b := range block {
			sum += int(b)
		}
		copy(block[148:], fmt.Sprintf("%06o\x00", sum))
	}
	return archive
}

// FuzzUnpack checks that an archive writes only below its directory and that the tree has the
// archive's digest.
func FuzzUnpack(f *testing.F) {
	for _, archive := range badArchives {
		f.Add(archive)
	}
	f.Add(tarOf(tar.Header{Name: "d/a", Mode: 0o6755}, tar.Header{Name: "h", Typeflag: tar.TypeLink, Linkname: "d/a"},
		tar.Header{Name: "l", Typeflag: tar.TypeSymlink, Linkname: "../x"}))
	f.Fuzz(func(t *testing.T, archive []byte) {
		archive = withChecksums(archive)
		if s, err := Verify(bytes.NewReader(archive), ""); err == nil && s.Size > 1<<20 {
			t.Skip("sparse or highly compressed")
		}
		outer := t.TempDir()
		dir := must(os.MkdirTemp(outer, ""))
		summary, err := unpack(bytes.NewReader(archive), dir, &extractor{modified: time.Now(), fits: anySpace})
		if entries := must(os.ReadDir(outer)); len(entries) != 1 {
			t.Fatalf("wrote outside the tree: %v", entries)
		}
		if err != nil {
			return
		}
		plain := func(name string, d fs.DirEntry) (bool, error) {
			if mode := must(d.Info()).Mode(); mode&(fs.ModeSetuid|fs.ModeSetgid) != 0 {
				t.Errorf("%s has mode %s", name, mode)
			}
			return true, nil
		}
		if got := must(summarize(walkTree(dir, plain), nil)); got != summary {
			t.Fatalf("the tree is %+v, but the archive is %+v", got, summary)
		}
	})
}
