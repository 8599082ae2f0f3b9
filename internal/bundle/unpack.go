package bundle

import (
	"archive/tar"
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"time"
)

// unpack extracts an archive into an empty directory, as read-only files that only this user can reach.
// After an error, the caller must remove the directory.
func unpack(archive io.Reader, dir string, x *extractor) (Summary, error) {
	x.mask, x.top, x.uid, x.gid = 0o555, 0o700, -1, -1
	checked, ok := archive.(*checkedArchive)
	if !ok {
		return extract(summarize, walkTar(archive), dir, x)
	}
	s, err := extract(validate, walkTar(archive), dir, x)
	if s.Digest = checked.digest; err == nil && checked.sum.Sum32() != checked.want {
		err = invalidf("the archive has changed since it was stored")
	}
	return s, err
}

// copyTree copies an unpacked tree into an empty directory, as writable files that only the given
// owner can reach. An ID of -1 is left unchanged.
func copyTree(ctx context.Context, from, to string, uid, gid int, fits spaceCheck) error {
	info, err := os.Stat(from)
	if err != nil {
		return err
	}
	all := func(string, fs.DirEntry) (bool, error) { return ctx.Err() == nil, ctx.Err() }
	_, err = extract(validate, walkTree(from, all), to, &extractor{
		modified: info.ModTime(), mask: 0o755, top: 0o700, uid: uid, gid: gid, fits: fits,
	})
	return err
}

// extractor writes entries below root.
type extractor struct {
	modified time.Time
	mask     int64       // permissions that files may have
	top      fs.FileMode // permissions of the root directory
	uid, gid int
	fits     spaceCheck

	root       *os.Root
	parent     *os.Root // the directory of the previous file, which saves resolving each path
	parentName string
	dirs       []string
	links      []*tar.Header
	buffer     []byte
	listing    []byte
}

func extract(read func(walker, visitor) (Summary, error), walk walker, dir string, x *extractor) (s Summary, err error) {
	if x.root, err = os.OpenRoot(dir); err != nil {
		return s, err
	}
	defer x.root.Close()
	if x.parent, err = x.root.OpenRoot("."); err != nil {
		return s, err
	}
	defer func() { x.parent.Close() }()
	x.parentName, x.dirs, x.buffer = ".", []string{"."}, make([]byte, bufferSize)
	if s, err = read(walk, x.add); err != nil {
		return s, err
	}
	for _, h := range x.links { // last, so that nothing is written through one
		if err := x.root.Symlink(h.Linkname, h.Name); err != nil {
			return s, err
		}
	}
	for i := len(x.dirs) - 1; i >= 0; i-- { // the root is last, so the new owner cannot interfere
		name, mode := x.dirs[i], fs.FileMode(0o755)
		if name == "." {
			mode = x.top
		}
		err := errors.Join(chmodDir(x.root, name, mode), x.root.Chtimes(name, x.modified, x.modified), x.root.Lchown(name, x.uid, x.gid))
		if err != nil {
			return s, err
		}
	}
	return s, nil
}

func (x *extractor) add(h *tar.Header, content io.Reader) error {
	x.listing = appendRecord(x.listing, h)
	switch h.Typeflag {
	case tar.TypeDir:
		x.dirs = append(x.dirs, h.Name)
		return x.root.Mkdir(h.Name, 0o700)
	case tar.TypeSymlink:
		x.links = append(x.links, h)
		return nil
	case tar.TypeLink:
		return x.root.Link(h.Linkname, h.Name)
	}
	if dir := path.Dir(h.Name); dir != x.parentName {
		parent, err := x.root.OpenRoot(dir)
		if err != nil {
			return err
		}
		x.parent.Close()
		x.parent, x.parentName = parent, dir
	}
	f, err := x.parent.OpenFile(path.Base(h.Name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	w := &syncWriter{file: f, fits: x.fits}
	_, err = io.CopyBuffer(w, content, x.buffer)
	if err = cmp.Or(err, w.wait()); err == nil {
		err = errors.Join(f.Chmod(fs.FileMode(h.Mode&x.mask)), setModified(f, x.modified))
	}
	if err == nil && x.uid >= 0 {
		err = f.Chown(x.uid, x.gid)
	}
	return errors.Join(err, f.Close())
}
