package volumes

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/supnode/supnode/test/machine"
)

func must(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func packed(t testing.TB, dir string) []byte {
	var b bytes.Buffer
	must(t, pack(dir, &b), writeEndMarker(&b))
	return b.Bytes()
}

// sample returns a directory with every kind of entry that an archive keeps.
func sample(t testing.TB) string {
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	must(t, os.MkdirAll(at("a/b"), 0o750), os.WriteFile(at("a/b/rows"), []byte("1\n2\n"), 0o640), os.Link(at("a/b/rows"), at("hard")),
		os.Symlink("/etc/passwd", at("soft")), os.WriteFile(at("zeros"), make([]byte, 2048), 0o600), os.Chmod(at("a"), os.ModeSticky|0o777))
	_ = unix.Setxattr(at("zeros"), "user.note", []byte("a\x00b"), 0) // some file systems have none
	if machine.CanUseOtherUsers() {
		must(t, os.Chown(dir, 70, 71), os.Lchown(at("soft"), 1, 2), os.Chown(at("hard"), 3, 4), os.Chmod(at("hard"), os.ModeSetuid|0o750))
	}
	return dir
}

func TestArchiveKeepsFilesAndMetadata(t *testing.T) {
	from, to := sample(t), t.TempDir()
	_, err := unpack(bytes.NewReader(packed(t, from)), to)
	must(t, err)
	for _, dir := range []string{from, to} { // the times of links are not kept
		must(t, unix.Lutimes(filepath.Join(dir, "soft"), make([]unix.Timeval, 2)))
	}
	if !bytes.Equal(packed(t, from), packed(t, to)) {
		t.Error("the unpacked directory packs to another archive")
	}
	a, err1 := os.Stat(filepath.Join(to, "hard"))
	b, err2 := os.Stat(filepath.Join(to, "a/b/rows"))
	if must(t, err1, err2); !os.SameFile(a, b) || a.Size() != 4 {
		t.Errorf("the hard link has become %v and %v", a, b)
	}
}

func TestTruncatedArchivesAreRefused(t *testing.T) {
	archive := packed(t, sample(t))
	for size := 0; size < len(archive); size += 256 {
		if _, err := unpack(bytes.NewReader(archive[:size]), t.TempDir()); !errors.Is(err, errTruncated) {
			t.Errorf("%d of %d bytes: %v", size, len(archive), err)
		}
	}
}

func archiveOf(t testing.TB, headers ...tar.Header) []byte {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, h := range headers {
		must(t, w.WriteHeader(&h))
	}
	must(t, w.Close())
	return b.Bytes()
}

// unpackInside unpacks an archive beside another file, and fails if anything outside its directory changes.
func unpackInside(t *testing.T, archive []byte) error {
	outer := t.TempDir()
	dir, other := filepath.Join(outer, "volume"), filepath.Join(outer, "other")
	must(t, os.Mkdir(dir, 0o700), os.WriteFile(other, nil, 0o600))
	_, refusal := unpack(bytes.NewReader(archive), dir)
	var stat unix.Stat_t
	entries, err := os.ReadDir(outer)
	if must(t, err, unix.Stat(other, &stat)); len(entries) != 2 || stat.Nlink != 1 || stat.Size != 0 || stat.Mode&0o777 != 0o600 {
		t.Errorf("the archive has reached outside: %v %+v", entries, stat)
	}
	must(t, removeTree(dir))
	return refusal
}

func TestArchivesStayInsideTheVolume(t *testing.T) {
	up := tar.Header{Typeflag: tar.TypeSymlink, Name: "up", Linkname: ".."}
	for want, headers := range map[string][]tar.Header{
		"outside the volume": {{Name: "../new"}},
		"up":                 {up, {Name: "up/new"}},
		"escapes":            {{Typeflag: tar.TypeLink, Name: "link", Linkname: "../other"}},
		"exists":             {{Typeflag: tar.TypeSymlink, Name: "link", Linkname: "../other"}, {Name: "link", Mode: 0o777}},
		"is a device":        {{Typeflag: tar.TypeChar, Name: "null", Devmajor: 1, Devminor: 3}},
	} {
		if err := unpackInside(t, archiveOf(t, headers...)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %v, want %q", headers, err, want)
		}
	}
	must(t, unpackInside(t, archiveOf(t, tar.Header{Name: "implied/parents/file"}, tar.Header{Typeflag: tar.TypeDir, Name: "implied", Mode: 0o500})))
}

func TestCompressedAndEmptyArchives(t *testing.T) {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, err := w.Write(packed(t, sample(t)))
	must(t, err, w.Close())
	zipped := b.Bytes()
	must(t, unpackInside(t, zipped), unpackInside(t, slices.Concat(zipped, make([]byte, 512))))
	for want, archive := range map[string][]byte{
		"truncated": zipped[:len(zipped)-4],
		"checksum":  slices.Concat(zipped[:len(zipped)-8], make([]byte, 8)),
		"with zstd": append([]byte("\x28\xb5\x2f\xfd"), zipped...),
		"is empty":  archiveOf(t),
		"too long":  archiveOf(t, tar.Header{Name: strings.Repeat("a/", 3000) + "a"}),
	} {
		if err := unpackInside(t, archive); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestImportBoundsTheHeadersThatItHolds(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	const size = 512 << 10
	records := map[string]string{attributeRecord + "user.large": strings.Repeat("x", size)}
	err := pipe(func(w io.Writer) (err error) {
		archive := tar.NewWriter(w)
		for i := 0; err == nil && i <= maxHeld/size; i++ {
			err = archive.WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: fmt.Sprint(i), PAXRecords: records})
		}
		return err
	}, func(r io.Reader) error {
		_, err := unpack(r, t.TempDir())
		return err
	})
	if err == nil || !strings.Contains(err.Error(), "exceed 256 MiB") {
		t.Error(err)
	}
}

func needSparseFiles(t *testing.T) {
	t.Helper()
	const size = 1 << 20
	path := filepath.Join(t.TempDir(), "hole")
	var stat unix.Stat_t
	must(t, os.WriteFile(path, nil, 0o600), os.Truncate(path, size), unix.Stat(path, &stat))
	if stat.Blocks*512 >= size {
		t.Skip("needs a file system with sparse files")
	}
}

func TestSparseFilesKeepTheirHoles(t *testing.T) {
	needSparseFiles(t)
	machine.NeedCommand(t, "a tar that supports sparse files", "tar", "-cSC", t.TempDir(), ".")
	const size = 16<<20 + 5
	files := map[string][]int64{"hole": nil, "ends with data": {size - 3}, strings.Repeat("long", 40): {0, 1<<20 + 1, 5 << 20}}
	from := t.TempDir()
	for name, offsets := range files {
		f, err := os.Create(filepath.Join(from, name))
		must(t, err, f.Truncate(size))
		for _, at := range offsets {
			_, err := f.WriteAt([]byte("abc"), at)
			must(t, err)
		}
		must(t, f.Close())
	}
	ours := packed(t, from)
	if len(ours) > 1<<20 {
		t.Fatalf("the archive has %d bytes", len(ours))
	}
	extracted := map[string]string{"ours, by tar": t.TempDir()}
	extract := exec.Command("tar", "-xC", extracted["ours, by tar"])
	extract.Stdin = bytes.NewReader(ours)
	theirs, err := exec.Command("tar", "-cSC", from, ".").Output()
	must(t, err, extract.Run())
	for how, archive := range map[string][]byte{"ours": ours, "that of tar": theirs} {
		extracted[how] = t.TempDir()
		_, err := unpack(bytes.NewReader(archive), extracted[how])
		must(t, err)
	}
	for name := range files {
		want, err := os.ReadFile(filepath.Join(from, name))
		must(t, err)
		for how, dir := range extracted {
			var stat unix.Stat_t
			got, err := os.ReadFile(filepath.Join(dir, name))
			if must(t, err, unix.Stat(filepath.Join(dir, name), &stat)); !bytes.Equal(got, want) || stat.Blocks*512 > 1<<20 {
				t.Errorf("%s: %s has %d bytes in %d blocks, or other contents", how, name, len(got), stat.Blocks)
			}
		}
	}
}

func TestOmittedRootGetsTheOwnerOfItsEntries(t *testing.T) {
	machine.NeedOtherUsers(t)
	for second, want := range map[int]int{70: 70, 71: 0} {
		dir := t.TempDir()
		_, err := unpack(bytes.NewReader(archiveOf(t, tar.Header{Name: "a", Uid: 70}, tar.Header{Name: "b", Uid: second})), dir)
		must(t, err)
		wantOwner(t, dir, want, 0o755)
	}
}

func FuzzUnpack(f *testing.F) {
	f.Add(packed(f, sample(f)))
	f.Add(archiveOf(f, tar.Header{Typeflag: tar.TypeSymlink, Name: "up", Linkname: ".."}, tar.Header{Typeflag: tar.TypeDir, Name: "up"}))
	f.Fuzz(func(t *testing.T, archive []byte) { _ = unpackInside(t, archive) })
}

// manyFiles returns a directory with small files, 100 to a subdirectory.
func manyFiles(t testing.TB, n int) string {
	dir := t.TempDir()
	for i := range n {
		path := filepath.Join(dir, fmt.Sprint(i/100), fmt.Sprint(i))
		must(t, os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, bytes.Repeat([]byte(path[len(dir):]), 400), 0o644))
	}
	return dir
}

func TestDamagedArchivesAreRefused(t *testing.T) {
	archive := packed(t, manyFiles(t, 2))
	last := bytes.LastIndex(archive, []byte(checksumPrefix))
	for name, at := range map[string]int{
		"contents": bytes.Index(archive, []byte("/0/1/0/1")), "time": bytes.Index(archive, []byte("mtime=")) + len("mtime=1"),
		"announcement": bytes.Index(archive, []byte(checksumFollows)), "label": last, "checksum": last + len(checksumPrefix),
	} {
		damaged := slices.Clone(archive)
		damaged[at] ^= 1
		if err := unpackInside(t, damaged); !errors.Is(err, errDamaged) {
			t.Errorf("a flipped bit in the %s: %v", name, err)
		}
	}
	clear(archive[last/tarBlock*tarBlock-tarBlock:]) // zeros look like the end marker
	if err := unpackInside(t, archive); !errors.Is(err, errDamaged) {
		t.Errorf("an archive whose end was lost: %v", err)
	}
}

func TestOtherProgramsReadAnArchive(t *testing.T) {
	archive := packed(t, manyFiles(t, 2))
	for _, script := range []string{"tar -xf ../a.tar", "busybox tar -xf ../a.tar", "python3 -W ignore -m tarfile -e ../a.tar"} {
		t.Run(script, func(t *testing.T) {
			words, dir := strings.Fields(script), filepath.Join(t.TempDir(), "files")
			if _, err := exec.LookPath(words[0]); err != nil {
				t.Skip("requires ", words[0])
			}
			must(t, os.Mkdir(dir, 0o700), os.WriteFile(filepath.Join(dir, "../a.tar"), archive, 0o600))
			extract := exec.Command(words[0], words[1:]...)
			extract.Dir = dir
			out, err := extract.CombinedOutput()
			top, _ := os.ReadDir(dir)
			if files, _ := os.ReadDir(filepath.Join(dir, "0")); err != nil || len(out) > 0 || len(top) != 1 || len(files) != 2 {
				t.Errorf("got %v and %v, %v: %s", top, files, err, out)
			}
		})
	}
}
