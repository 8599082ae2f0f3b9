package volumes

import (
	"archive/tar"
	"bufio"
	"bytes"
	"cmp"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/supnode/supnode/internal/host/diskspace"
	"github.com/supnode/supnode/internal/host/durable"
)

const (
	// endMarker is the number of zero bytes that end a tar archive.
	endMarker = 1024
	// maxHeld bounds the memory for the headers of directories, which an import keeps until its end. Each
	// takes headerSize in addition to its name and attributes.
	maxHeld, headerSize = 256 << 20, 256
	// maxPadding bounds what is read after the end marker to reach the checksum of a compressed archive.
	maxPadding = 64 << 20
	// maxAttribute is Linux's limit on an extended attribute, and on the list of their names.
	maxAttribute    = 64 << 10
	attributeRecord = "SCHILY.xattr."
	// hostLabel describes a file's place on its host, so it is not copied.
	hostLabel = "security.selinux"
	// ownAttributes begins the attributes that supnode adds. They must not keep a volume off a file system that has none.
	ownAttributes = "trusted.supnode."
	// maxSyncs is the number of files that an import syncs one by one. For more, one sync of the file system is
	// much faster, although it also waits for the writes of other programs.
	maxSyncs = 64
	// spaceStep is how much an import writes between two checks of the free space. A file counts with at least fileSize.
	spaceStep, fileSize = 256 << 10, 4 << 10
)

// pack writes a directory as a tar archive with a checksum, but without its end marker, which the caller adds
// once it knows that nothing has changed the files. Sockets and named pipes hold no data and are left out.
func pack(dir string, w io.Writer) error { return packTree(dir, w, false) }

// packTree is pack for a directory that may be in use if live is set. It then leaves out the files that vanish,
// and stores hard links as separate files, because their targets may be among those.
func packTree(dir string, w io.Writer, live bool) error {
	type inode struct{ device, number uint64 }
	var sum checksum
	var root *tar.Header
	w = io.MultiWriter(w, &sum)
	archive, linked, buffer := tar.NewWriter(w), map[inode]string{}, make([]byte, maxAttribute)
	dir, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return err
	}
	err = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) (failed error) {
		defer func() {
			if live && errors.Is(failed, fs.ErrNotExist) { // no part of its entry has been written
				failed = nil
			}
		}()
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		stat := info.Sys().(*syscall.Stat_t)
		h := &tar.Header{
			Name: "." + strings.TrimPrefix(path, dir), Mode: int64(stat.Mode & 0o7777), Uid: int(stat.Uid), Gid: int(stat.Gid),
			ModTime: info.ModTime(), Format: tar.FormatPAX,
		}
		switch id := (inode{uint64(stat.Dev), stat.Ino}); {
		case d.IsDir():
			h.Typeflag, h.Name = tar.TypeDir, h.Name+"/"
		case d.Type() == fs.ModeSymlink:
			h.Typeflag = tar.TypeSymlink
			h.Linkname, err = os.Readlink(path)
		case d.Type()&fs.ModeDevice != 0:
			return fmt.Errorf("%s is a device, which an archive cannot hold; remove it", path)
		case !d.Type().IsRegular():
			return nil
		case linked[id] != "":
			h.Typeflag, h.Linkname = tar.TypeLink, linked[id]
		default:
			h.Typeflag, h.Size = tar.TypeReg, info.Size()
			if stat.Nlink > 1 && !live {
				linked[id] = h.Name
			}
		}
		if err != nil {
			return err
		}
		if h.Typeflag == tar.TypeSymlink || h.Typeflag == tar.TypeLink {
			return archive.WriteHeader(h)
		}
		if root == nil {
			root, h.PAXRecords = h, map[string]string{commentRecord: checksumFollows}
		}
		return packFile(w, h, path, buffer)
	})
	if err != nil {
		return err
	}
	return writeChecksum(w, *root, sum)
}

func packFile(w io.Writer, h *tar.Header, path string, buffer []byte) error {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	attributes, err := readAttributes(int(f.Fd()), buffer)
	if err != nil {
		return fmt.Errorf("read the extended attributes of %s: %w", path, err)
	}
	maps.Copy(attributes, h.PAXRecords)
	h.PAXRecords = attributes
	if info, err := f.Stat(); err == nil && h.Typeflag == tar.TypeReg { // in a live directory, it may have been replaced
		h.Size = info.Size()
	}
	if data := dataExtents(f, h.Size); data != nil {
		return packSparse(w, h, f, data, buffer)
	}
	archive := tar.NewWriter(w)
	if err := archive.WriteHeader(h); err != nil {
		return err
	}
	if _, err := io.CopyBuffer(archive, io.NewSectionReader(f, 0, h.Size), buffer); err != nil {
		return err
	}
	return archive.Flush()
}

func readAttributes(fd int, buffer []byte) (map[string]string, error) {
	records := map[string]string{}
	n, err := unix.Flistxattr(fd, buffer)
	if errors.Is(err, errors.ErrUnsupported) {
		return records, nil
	} else if err != nil {
		return nil, err
	}
	for name := range strings.SplitSeq(string(buffer[:n]), "\x00") {
		if name == "" || name == hostLabel {
			continue
		}
		size, err := unix.Fgetxattr(fd, name, buffer)
		if err != nil {
			return nil, err
		}
		records[attributeRecord+name] = string(buffer[:size])
	}
	return records, nil
}

// errTruncated reports an archive without its end marker.
var errTruncated = errors.New("the archive is truncated")

// zeroCounter counts the zero bytes at the end of what was read. Package tar accepts an archive that is
// cut between two files.
type zeroCounter struct {
	io.Reader
	zeros int
}

func (c *zeroCounter) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	if rest := len(bytes.TrimRight(p[:n], "\x00")); rest > 0 {
		c.zeros = n - rest
	} else {
		c.zeros += n
	}
	return n, err
}

// next returns the next header of an archive that reads from c, or io.EOF after a complete end marker. pg_basebackup
// 13 and 14 do not pad their last file, so the marker need not begin at a block.
func (c *zeroCounter) next(archive *tar.Reader) (*tar.Header, error) {
	c.zeros = 0
	h, err := archive.Next()
	err = truncated(err)
	if err == errTruncated && c.zeros >= endMarker {
		return nil, io.EOF
	}
	return h, err
}

// unpacker extracts an archive into an empty directory. No entry can reach outside it.
type unpacker struct {
	root       *os.Root
	privileged bool // it can set owners
	// disowned is set if a file could not get its owner or one of its attributes.
	disowned bool
	dirs     map[string]*tar.Header // nil for those that the archive only implies
	held     int                    // the size of dirs
	top      *tar.Header            // the root's header, if the archive has none

	parent     *os.Root // of the last file, which spares the next one the walk from the root
	parentName string
	buffer     []byte
	room       int64 // the bytes that may be written before the free space is checked again
	syncs      int   // the files that may still be synced one by one; negative once one was not
}

// otherFormats are recognized only to name them in an error.
var otherFormats = map[string]string{"\x28\xb5\x2f\xfd": "zstd", "\xfd7zXZ\x00": "xz", "BZh91AY&SY": "bzip2", "PK\x03\x04": "zip"}

// unpack extracts a tar archive, which may be compressed with gzip, into an empty directory and syncs it. It
// reports whether owners were lost because the process is not root.
func unpack(r io.Reader, dir string) (disowned bool, err error) {
	input := bufio.NewReader(r)
	start, err := input.Peek(16)
	if err != nil {
		return false, truncated(err)
	}
	for magic, format := range otherFormats {
		if bytes.HasPrefix(start, []byte(magic)) {
			return false, fmt.Errorf("the archive is compressed with %s; use plain tar or gzip", format)
		}
	}
	if !bytes.HasPrefix(start, []byte("\x1f\x8b")) {
		return unpackTar(input, dir)
	}
	plain, err := gzip.NewReader(input)
	if err == nil {
		disowned, err = unpackTar(plain, dir)
	}
	if err == nil {
		if _, err = io.Copy(io.Discard, io.LimitReader(plain, maxPadding)); errors.Is(err, gzip.ErrHeader) {
			err = nil // bsdtar pads the compressed stream too
		}
	}
	return disowned, truncated(err)
}

func truncated(err error) error {
	if err == io.EOF || errors.Is(err, io.ErrUnexpectedEOF) {
		return errTruncated
	}
	return err
}

func unpackTar(r io.Reader, dir string) (disowned bool, err error) {
	u := unpacker{
		privileged: os.Geteuid() == 0, dirs: map[string]*tar.Header{".": nil},
		buffer: make([]byte, chunkSize), syncs: math.MaxInt,
	}
	if u.root, err = os.OpenRoot(dir); err != nil {
		return false, err
	}
	defer u.root.Close()
	defer u.closeParent()
	top, err := u.root.Open(".") // before any write, so that the sync reports every failed one
	if err != nil {
		return false, err
	}
	defer top.Close()
	if durable.CanSyncFileSystem(top) {
		u.syncs = maxSyncs
	}
	var v verifier
	input := &zeroCounter{Reader: io.TeeReader(r, &v)}
	archive := tar.NewReader(input)
	for first := true; ; first = false {
		before := v.checksum
		h, err := input.next(archive)
		skip := false
		if err == nil {
			skip, err = v.entry(h, before)
		}
		if err == io.EOF {
			if first { // even the archive of an empty volume has its directory
				return false, errors.New("the archive is empty")
			} else if v.expected {
				return false, errDamaged
			}
			break
		} else if err == nil && !skip {
			err = u.extract(h, archive)
		}
		if err != nil {
			return false, truncated(err)
		}
	}
	u.dirs["."] = cmp.Or(u.dirs["."], u.top)
	names := slices.Collect(maps.Keys(u.dirs))
	slices.SortFunc(names, func(a, b string) int { return len(filepath.Join("/", b)) - len(filepath.Join("/", a)) })
	for _, name := range names { // children first, because a parent may become inaccessible
		f, err := u.root.Open(name)
		if err != nil {
			return false, err
		}
		if err := u.finish(f, u.root, name, u.dirs[name]); err != nil {
			return false, err
		}
	}
	if u.syncs < 0 {
		err = durable.SyncFileSystem(top)
	}
	return u.disowned, err
}

func (u *unpacker) closeParent() {
	if u.parent != nil {
		u.parent.Close()
	}
}

func (u *unpacker) extractFile(name string, h *tar.Header, contents io.Reader) (err error) {
	dir, base := filepath.Dir(name), filepath.Base(name)
	if dir != u.parentName {
		u.closeParent()
		u.parentName = dir
		if u.parent, err = u.root.OpenRoot(dir); err != nil {
			return err
		}
	}
	f, err := u.parent.OpenFile(base, os.O_WRONLY|os.O_CREATE|os.O_EXCL|syscall.O_NONBLOCK, 0o600) // the last flag saves four fcntl calls
	if err != nil {
		return fmt.Errorf("%.200q: %w", h.Name, err)
	}
	if err := u.fill(f, h, contents); err != nil {
		f.Close()
		return err
	}
	return u.finish(f, u.parent, base, h)
}

func (u *unpacker) extract(h *tar.Header, contents io.Reader) error {
	name := strings.Clone(filepath.Clean(h.Name)) // it may share the memory of a large header
	switch {
	case h.Typeflag == tar.TypeXGlobalHeader || h.Typeflag == tar.TypeFifo:
		return nil
	case !filepath.IsLocal(name):
		return fmt.Errorf("%.200q is outside the volume", h.Name)
	case len(name) > unix.PathMax:
		return fmt.Errorf("the name %.200q is too long", h.Name)
	case u.held > maxHeld:
		return fmt.Errorf("the names and attributes of the archive's directories exceed %d MiB", maxHeld>>20)
	}
	parent := filepath.Dir(name)
	if parent == "." { // Podman omits the root from its exports, so it gets the owner that its entries share
		if u.top == nil {
			u.top = &tar.Header{Typeflag: tar.TypeDir, Mode: 0o755, Uid: h.Uid, Gid: h.Gid}
		} else if u.top.Uid != h.Uid {
			u.top.Uid, u.top.Gid = 0, 0
		}
	}
	if _, made := u.dirs[parent]; !made {
		if err := u.root.MkdirAll(parent, 0o700); err != nil {
			return err
		}
		for ; !made; _, made = u.dirs[parent] {
			u.hold(strings.Clone(parent), nil)
			parent = filepath.Dir(parent)
		}
	}
	switch h.Typeflag {
	case tar.TypeDir:
		u.hold(name, h)
		return u.root.MkdirAll(name, 0o700)
	case tar.TypeLink:
		return u.root.Link(filepath.Clean(h.Linkname), name)
	case tar.TypeSymlink:
		if err := u.root.Symlink(h.Linkname, name); err != nil || !u.privileged {
			return err
		}
		return u.root.Lchown(name, h.Uid, h.Gid)
	case tar.TypeReg, tar.TypeGNUSparse:
		return u.extractFile(name, h, contents)
	}
	return fmt.Errorf("%.200q is a device or another special file", h.Name)
}

// hold keeps what finish needs of a directory's header, which may be nil.
func (u *unpacker) hold(name string, h *tar.Header) {
	u.dirs[name], u.held = nil, u.held+headerSize+len(name)
	if h == nil {
		return
	}
	kept := &tar.Header{Typeflag: h.Typeflag, Mode: h.Mode, Uid: h.Uid, Gid: h.Gid, ModTime: h.ModTime, PAXRecords: map[string]string{}}
	for key, value := range h.PAXRecords {
		if strings.HasPrefix(key, attributeRecord) {
			kept.PAXRecords[strings.Clone(key)] = strings.Clone(value)
			u.held += headerSize + len(key) + len(value)
		}
	}
	u.dirs[name] = kept
}

func (u *unpacker) fill(f *os.File, h *tar.Header, contents io.Reader) error {
	if isSparse(h) {
		return fillSparse(f, h, contents, u.root.Name())
	}
	if u.room -= max(h.Size, fileSize); u.room < 0 {
		if err := diskspace.Check(u.root.Name(), h.Size); err != nil {
			return err
		}
		u.room = spaceStep
	}
	_, err := io.CopyBuffer(struct{ io.Writer }{f}, contents, u.buffer) // File.ReadFrom would allocate a buffer
	return err
}

// sync syncs a file, or leaves that to the sync of the file system.
func (u *unpacker) sync(f *os.File) error {
	if u.syncs--; u.syncs < 0 {
		return nil
	}
	return f.Sync()
}

// finish gives a file or directory the metadata of its header, which may be nil, then syncs and closes it.
func (u *unpacker) finish(f *os.File, in *os.Root, name string, h *tar.Header) error {
	defer f.Close()
	if h == nil {
		return errors.Join(f.Chmod(0o755), u.sync(f))
	}
	mode := h.FileInfo().Mode()
	if u.privileged {
		if err := f.Chown(h.Uid, h.Gid); err != nil {
			return err
		}
	} else if h.Uid != os.Geteuid() {
		u.disowned, mode = true, mode&^(fs.ModeSetuid|fs.ModeSetgid)
	}
	for key, value := range h.PAXRecords {
		attribute, ok := strings.CutPrefix(key, attributeRecord)
		if !ok || attribute == hostLabel {
			continue
		}
		if err := unix.Fsetxattr(int(f.Fd()), attribute, []byte(value), 0); errors.Is(err, fs.ErrPermission) && !u.privileged {
			u.disowned = true
		} else if err != nil && !(errors.Is(err, errors.ErrUnsupported) && strings.HasPrefix(attribute, ownAttributes)) {
			return fmt.Errorf("set the extended attribute %.100q of %.200q: %w", attribute, f.Name(), err)
		}
	}
	return errors.Join(in.Chtimes(name, time.Time{}, h.ModTime), f.Chmod(mode), u.sync(f))
}

// pipe connects a writer of a stream to its reader, and returns when both are done.
func pipe(write func(io.Writer) error, read func(io.Reader) error) error {
	r, w := io.Pipe()
	written := make(chan error, 1)
	go func() {
		err := write(w)
		w.CloseWithError(err)
		written <- err
	}()
	err := read(r)
	r.Close()
	if cause := <-written; cause != nil && !errors.Is(cause, io.ErrClosedPipe) {
		return cause
	}
	return err
}

func writeEndMarker(w io.Writer) error {
	_, err := w.Write(make([]byte, endMarker))
	return err
}
