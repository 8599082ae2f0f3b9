package volumes

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/supnode/supnode/internal/diskspace"
)

const (
	// endMarker is the number of zero bytes that end a tar archive.
	endMarker = 1024
	// maxDirectories bounds the headers that an import keeps in memory.
	maxDirectories = 1 << 20
	// maxAttribute is Linux's limit on an extended attribute, and on the list of their names.
	maxAttribute    = 64 << 10
	attributeRecord = "SCHILY.xattr."
	// hostLabel describes a file's place on its host, so it is not copied.
	hostLabel = "security.selinux"
)

// pack writes a directory as a tar archive without its end marker, which the caller adds once it knows
// that nothing has changed the files. Sockets and named pipes hold no data and are left out.
func pack(dir string, w io.Writer) error {
	type inode struct{ device, number uint64 }
	archive, linked, buffer := tar.NewWriter(w), map[inode]string{}, make([]byte, maxAttribute)
	return filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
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
			return fmt.Errorf("%s is a device", path)
		case !d.Type().IsRegular():
			return nil
		case linked[id] != "":
			h.Typeflag, h.Linkname = tar.TypeLink, linked[id]
		default:
			h.Typeflag, h.Size = tar.TypeReg, info.Size()
			if stat.Nlink > 1 {
				linked[id] = h.Name
			}
		}
		if err != nil {
			return err
		}
		if h.Typeflag == tar.TypeSymlink || h.Typeflag == tar.TypeLink {
			return archive.WriteHeader(h)
		}
		return packFile(archive, h, path, buffer)
	})
}

func packFile(archive *tar.Writer, h *tar.Header, path string, buffer []byte) error {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	if h.PAXRecords, err = readAttributes(int(f.Fd()), buffer); err != nil {
		return fmt.Errorf("read the extended attributes of %s: %w", path, err)
	}
	if err := archive.WriteHeader(h); err != nil {
		return err
	}
	if _, err := io.CopyBuffer(archive, io.LimitReader(f, h.Size), buffer); err != nil {
		return err
	}
	return archive.Flush()
}

func readAttributes(fd int, buffer []byte) (map[string]string, error) {
	n, err := unix.Flistxattr(fd, buffer)
	if errors.Is(err, errors.ErrUnsupported) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	records := map[string]string{}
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

// unpacker extracts an archive into an empty directory. No entry can reach outside it.
type unpacker struct {
	root       *os.Root
	privileged bool // it can set owners
	// disowned is set if a file could not get its owner or one of its attributes.
	disowned bool
}

// unpack extracts a tar archive into an empty directory and syncs it. It reports whether owners were lost
// because the process is not root.
func unpack(r io.Reader, dir string) (disowned bool, err error) {
	u := unpacker{privileged: os.Geteuid() == 0}
	if u.root, err = os.OpenRoot(dir); err != nil {
		return false, err
	}
	defer u.root.Close()
	input := &zeroCounter{Reader: r}
	archive := tar.NewReader(input)
	dirs := map[string]*tar.Header{".": nil} // nil for those that the archive only implies
	for {
		input.zeros = 0
		h, err := archive.Next()
		if err == io.EOF && input.zeros >= endMarker {
			break
		} else if err == nil {
			err = u.extract(h, archive, dirs)
		}
		if err == io.EOF || errors.Is(err, io.ErrUnexpectedEOF) {
			err = errTruncated
		}
		if err != nil {
			return false, err
		}
	}
	names := make([]string, 0, len(dirs))
	for name := range dirs {
		names = append(names, name)
	}
	slices.SortFunc(names, func(a, b string) int { return len(filepath.Join("/", b)) - len(filepath.Join("/", a)) })
	for _, name := range names { // children first, because a parent may become inaccessible
		f, err := u.root.Open(name)
		if err != nil {
			return false, err
		}
		if err := u.finish(f, name, dirs[name]); err != nil {
			return false, err
		}
	}
	return u.disowned, nil
}

func (u *unpacker) extract(h *tar.Header, contents io.Reader, dirs map[string]*tar.Header) error {
	name := filepath.Clean(h.Name)
	switch {
	case h.Typeflag == tar.TypeXGlobalHeader || h.Typeflag == tar.TypeFifo:
		return nil
	case !filepath.IsLocal(name):
		return fmt.Errorf("%.200q is outside the volume", h.Name)
	case len(dirs) > maxDirectories:
		return fmt.Errorf("the archive has more than %d directories", maxDirectories)
	}
	parent := filepath.Dir(name)
	if _, made := dirs[parent]; !made {
		if err := u.root.MkdirAll(parent, 0o700); err != nil {
			return err
		}
		for ; !made; _, made = dirs[parent] {
			dirs[parent], parent = nil, filepath.Dir(parent)
		}
	}
	switch h.Typeflag {
	case tar.TypeDir:
		dirs[name] = h
		return u.root.MkdirAll(name, 0o700)
	case tar.TypeLink:
		return u.root.Link(filepath.Clean(h.Linkname), name)
	case tar.TypeSymlink:
		if err := u.root.Symlink(h.Linkname, name); err != nil || !u.privileged {
			return err
		}
		return u.root.Lchown(name, h.Uid, h.Gid)
	case tar.TypeReg, tar.TypeGNUSparse:
		if err := diskspace.Check(u.root.Name(), h.Size); err != nil {
			return err
		}
		f, err := u.root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		if _, err := io.Copy(f, contents); err != nil {
			f.Close()
			return err
		}
		return u.finish(f, name, h)
	}
	return fmt.Errorf("%.200q is a device or another special file", h.Name)
}

// finish gives a file or directory the metadata of its header, which may be nil, then syncs and closes it.
func (u *unpacker) finish(f *os.File, name string, h *tar.Header) error {
	defer f.Close()
	if h == nil {
		return errors.Join(f.Chmod(0o755), f.Sync())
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
		} else if err != nil {
			return fmt.Errorf("set the extended attribute %.100q of %.200q: %w", attribute, name, err)
		}
	}
	return errors.Join(u.root.Chtimes(name, time.Time{}, h.ModTime), f.Chmod(mode), f.Sync())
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
