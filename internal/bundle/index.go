package bundle

import (
	"archive/tar"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"

	sup "github.com/supnode/supnode/supervisor"
)

// Limits of a bundle.
const (
	MaxSize    = 4 << 30 // total size of the files
	MaxEntries = 500_000

	maxPath     = 3072     // leaves room for the directory of the tree within PATH_MAX
	maxElement  = 255      // NAME_MAX
	maxAllPaths = 64 << 20 // names and link targets, which are held in memory
	// maxArchive bounds an archive, compressed or not, including headers and padding.
	maxArchive = MaxSize + 2*maxAllPaths + 3<<10*MaxEntries
)

// Errors that describe the contents of a bundle, as opposed to a failure to read or write it.
var (
	ErrInvalid  = errors.New("invalid bundle")
	ErrTooLarge = errors.New("bundle is too large")
	ErrEmpty    = invalidf("it is empty")
)

// MaxFileEntries bounds the files, directories and links that a command receives through its field files.
const MaxFileEntries = 1024

// ErrFilesTooLarge reports that a command's files exceed that limit or supervisor.MaxFileBytes.
var ErrFilesTooLarge = fmt.Errorf("a command's files are limited to %s and %d entries; use bundle for more",
	sup.Size(sup.MaxFileBytes), MaxFileEntries)

func invalidf(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrInvalid, fmt.Sprintf(format, args...))
}

// Summary describes the contents of a bundle.
type Summary struct {
	Digest  sup.Digest
	Size    int64
	Entries int
}

// check returns an error unless the bundle has the expected digest. An empty digest matches any.
func (s Summary) check(want sup.Digest) error {
	if want != "" && s.Digest != want {
		return invalidf("its digest is %s instead of %s, so its files have changed or were damaged", s.Digest, want)
	}
	return nil
}

// A visitor receives entries. content is valid until it returns.
type visitor func(h *tar.Header, content io.Reader) error

func ignoreEntry(*tar.Header, io.Reader) error { return nil }

// A walker calls visit for each entry of a bundle.
type walker func(visit visitor) error

// The kinds of entries. The values are part of the digest.
const (
	kindDir        = 'd'
	kindFile       = 'f'
	kindExecutable = 'x'
	kindLink       = 'l'
)

type entry struct {
	kind byte
	size int64
	sum  [sha256.Size]byte // of the content or the link target
}

// index validates entries and computes their digest.
type index struct {
	entries map[string]entry
	size    int64
	paths   int
	buffer  []byte
	hashing bool
}

// validate checks the entries of walk and passes them to visit. The headers that visit receives have
// clean local names and a mode of 0644 or 0755. Each entry follows its parent directory, so none is
// below a link. The summary has no digest, which would cost more than all other work on a bundle.
func validate(walk walker, visit visitor) (Summary, error) {
	return new(index).read(walk, visit)
}

// summarize is like validate, and also computes the digest. visit may be nil.
func summarize(walk walker, visit visitor) (Summary, error) {
	if visit == nil {
		visit = ignoreEntry
	}
	x := index{hashing: true}
	s, err := x.read(walk, visit)
	if err != nil {
		return s, err
	}
	sum := sha256.New()
	for _, name := range slices.Sorted(maps.Keys(x.entries)) {
		e := x.entries[name]
		fmt.Fprintf(sum, "%c%s%s\x00", e.kind, e.sum[:], name)
	}
	s.Digest = sup.Digest(sup.DigestPrefix + hex.EncodeToString(sum.Sum(nil)))
	return s, nil
}

func (x *index) read(walk walker, visit visitor) (Summary, error) {
	x.entries, x.buffer = map[string]entry{}, make([]byte, bufferSize)
	if err := walk(func(h *tar.Header, content io.Reader) error { return x.add(h, content, visit) }); err != nil {
		return Summary{}, err
	}
	if len(x.entries) == 0 {
		return Summary{}, ErrEmpty
	}
	return Summary{Size: x.size, Entries: len(x.entries)}, nil
}

func cleanName(name string) (string, error) {
	elements := strings.Split(name, "/")
	switch {
	case path.IsAbs(name) || slices.Contains(elements, ".."):
		return "", invalidf("entry %.200q leaves the tree", name)
	case len(name) > maxPath || slices.ContainsFunc(elements, func(e string) bool { return len(e) > maxElement }):
		return "", invalidf("the name %.200q is too long", name)
	case strings.Contains(name, "\x00"):
		return "", invalidf("the name %.200q contains a NUL byte", name)
	}
	return path.Clean(name), nil
}

func (x *index) add(h *tar.Header, content io.Reader, visit visitor) error {
	if h.Typeflag == tar.TypeXGlobalHeader { // git archive records the commit in one
		return nil
	}
	name, err := cleanName(h.Name)
	if err != nil {
		return err
	}
	if h.Typeflag == tar.TypeDir {
		return x.addDir(name, visit)
	}
	if err := x.addDir(path.Dir(name), visit); err != nil {
		return err
	}
	if _, exists := x.entries[name]; exists || name == "." {
		return invalidf("entry %.200q occurs twice", name)
	}
	clean, e := &tar.Header{Typeflag: h.Typeflag, Name: name, Mode: 0o644}, entry{kind: kindFile}
	switch h.Typeflag {
	case tar.TypeReg, tar.TypeGNUSparse:
		clean.Typeflag, clean.Size, e.size = tar.TypeReg, h.Size, h.Size
		if h.Mode&0o111 != 0 {
			clean.Mode, e.kind = 0o755, kindExecutable
		}
	case tar.TypeLink: // equivalent to a copy
		if clean.Linkname, err = cleanName(h.Linkname); err != nil {
			return err
		}
		if e = x.entries[clean.Linkname]; e.kind != kindFile && e.kind != kindExecutable {
			return invalidf("the hard link %.200q does not refer to an earlier file", name)
		}
	case tar.TypeSymlink:
		if h.Linkname == "" || len(h.Linkname) > maxPath || strings.Contains(h.Linkname, "\x00") {
			return invalidf("the link %.200q has an invalid target", name)
		}
		clean.Linkname, e = h.Linkname, entry{kind: kindLink, sum: sha256.Sum256([]byte(h.Linkname))}
	default:
		return invalidf("%.200q is a device, socket or pipe; a bundle holds only files, directories and links", name)
	}
	if err := x.count(clean, e.size); err != nil {
		return err
	}
	if clean.Typeflag == tar.TypeReg {
		e.sum, err = x.hash(clean, content, visit)
	} else {
		err = visit(clean, nil)
	}
	x.entries[name] = e
	return err
}

// hash visits a file and returns the hash of its content, if the index is hashing.
func (x *index) hash(h *tar.Header, content io.Reader, visit visitor) (sum [sha256.Size]byte, err error) {
	hash, rest := sha256.New(), &io.LimitedReader{R: content, N: h.Size}
	sink := io.Discard
	if x.hashing {
		sink = hash
	}
	if err := visit(h, io.TeeReader(rest, sink)); err != nil {
		return sum, err
	}
	if _, err := io.CopyBuffer(sink, rest, x.buffer); err != nil {
		return sum, err
	}
	if rest.N > 0 {
		return sum, invalidf("%.200q is truncated", h.Name)
	}
	return [sha256.Size]byte(hash.Sum(nil)), nil
}

// addDir adds a directory and its missing parents.
func (x *index) addDir(name string, visit visitor) error {
	switch e, exists := x.entries[name]; {
	case name == "." || e.kind == kindDir:
		return nil
	case exists:
		return invalidf("%.200q is used as a directory, but it is a file or link", name)
	}
	h := &tar.Header{Typeflag: tar.TypeDir, Name: name, Mode: 0o755}
	if err := x.addDir(path.Dir(name), visit); err != nil {
		return err
	}
	if err := x.count(h, 0); err != nil {
		return err
	}
	x.entries[name] = entry{kind: kindDir}
	return visit(h, nil)
}

// count charges a new entry against the limits.
func (x *index) count(h *tar.Header, size int64) error {
	x.paths += len(h.Name) + len(h.Linkname)
	switch {
	case size < 0 || size > MaxSize-x.size:
		return fmt.Errorf("%w: its files exceed %s", ErrTooLarge, sup.Size(MaxSize))
	case len(x.entries) >= MaxEntries:
		return fmt.Errorf("%w: it has more than %d entries", ErrTooLarge, MaxEntries)
	case x.paths > maxAllPaths:
		return fmt.Errorf("%w: its file names exceed %s", ErrTooLarge, sup.Size(maxAllPaths))
	}
	x.size += size
	return nil
}
