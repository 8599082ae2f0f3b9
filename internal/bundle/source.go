package bundle

import (
	"archive/tar"
	"archive/zip"
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/klauspost/compress/zstd"
)

var (
	tarSuffixes         = []string{".tar", ".tar.gz", ".tgz", ".tar.zst", ".tar.zstd", ".tzst"}
	unsupportedSuffixes = []string{".tar.xz", ".txz", ".tar.bz2", ".tbz2", ".tbz", ".tar.lz4", ".7z", ".rar"}
)

// Source is a local directory, archive or file that can be packed as a bundle.
type Source struct {
	Summary
	Path    string
	Warning string // to be shown when the source is uploaded, or ""
	walk    walker
}

// Open reads a directory, a tar or zip archive, or a single file, and computes its digest. Archives
// are recognized by their suffix. A single file becomes executable. A directory is read without the
// files in omit, unless its IgnoreFile includes them by name.
//
// Open refuses files that look private, unless the IgnoreFile in the directory, or beside the archive
// or file, includes them by name.
func Open(path string, omit ...fs.FileInfo) (*Source, error) {
	hasSuffix := func(suffix string) bool { return strings.HasSuffix(strings.ToLower(path), suffix) }
	switch info, err := os.Stat(path); {
	case err != nil || !info.Mode().IsRegular():
	case hasSuffix(".zip"):
		return openArchive(path, walkZip(path))
	case slices.ContainsFunc(tarSuffixes, hasSuffix):
		return openArchive(path, func(visit visitor) error {
			return withFile(path, func(f *os.File) error { return walkTar(f)(visit) })
		})
	case slices.ContainsFunc(unsupportedSuffixes, hasSuffix):
		return nil,
			fmt.Errorf(
				"%s: only zip, and tar with gzip or zstd compression, are supported; extract the archive and use the directory", path)
	}
	return OpenAs(path, filepath.Base(path), omit...)
}

// OpenAs is like Open, but any file, even an archive, becomes the single entry name.
func OpenAs(path, name string, omit ...fs.FileInfo) (*Source, error) {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return nil, err
	case info.IsDir():
		return openDir(path, omit, Mount{})
	case !info.Mode().IsRegular():
		return nil, fmt.Errorf("%s is not a regular file or a directory", path)
	}
	s := &Source{Path: path, walk: func(visit visitor) error { return visitFile(path, name, 0o755, visit) }}
	var r review // sees the file's own name and mode
	err = r.watch(func(visit visitor) error { return visitFile(path, filepath.Base(path), 0, visit) })(ignoreEntry)
	if err == nil {
		s.Summary, err = summarize(s.walk, nil)
	}
	return s.reviewed(err, &r, filepath.Dir(path), func(name string) string {
		return fmt.Sprintf("store it with supnode secrets put, or add the line %q to %s in its directory to upload it",
			"!"+name, IgnoreFile)
	})
}

func openArchive(path string, walk walker) (s *Source, err error) {
	var r review
	s = &Source{Path: path, walk: walk}
	s.Summary, err = summarize(r.watch(walk), nil)
	return s.reviewed(err, &r, filepath.Dir(path), func(name string) string {
		return fmt.Sprintf("make the archive without such files, or allow each with a line such as %q in %s beside the archive",
			"!"+name, IgnoreFile)
	})
}

func openDir(dir string, omit []fs.FileInfo, m Mount) (s *Source, err error) {
	var r review
	if r.root, err = filepath.Abs(dir); err != nil {
		return nil, err
	}
	files := walkDir(dir, omit, m)
	s = &Source{Path: dir, walk: m.withPoints(files)}
	s.Summary, err = summarize(m.withPoints(r.watch(files)), nil)
	return s.reviewed(err, &r, dir, func(name string) string {
		return fmt.Sprintf("for each, add a line such as %q to %s to leave it out, or %q to upload it", name, IgnoreFile, "!"+name)
	})
}

// reviewed returns s unless reading it has failed or the review refuses it. dir holds the IgnoreFile.
func (s *Source) reviewed(err error, r *review, dir string, remedy func(name string) string) (*Source, error) {
	var rules ignoreRules
	if err == nil && len(r.suspects) > 0 {
		rules, err = readIgnoreFile(dir)
	}
	if err == nil {
		err = r.verdict(rules.includesByName, remedy)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.Path, err)
	}
	s.Warning = r.warning()
	return s, nil
}

// Pack writes the bundle's archive. It calls progress, unless that is nil, with the bytes of file
// content packed so far. It does not hash the files again, so the receiver must check the digest.
func (s *Source) Pack(w io.Writer, progress func(done int64)) error {
	const window = 1 << 20 // the decoder would move a larger one in memory after every MiB
	compressed, err := zstd.NewWriter(w, zstd.WithEncoderLevel(zstd.SpeedFastest),
		zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(window))
	if err != nil {
		return err
	}
	entries, buffer, done := tar.NewWriter(compressed), make([]byte, bufferSize), int64(0)
	count := func(n int) error {
		if done += int64(n); progress != nil {
			progress(done)
		}
		return nil
	}
	packed, err := validate(s.walk, func(h *tar.Header, content io.Reader) error {
		if err := entries.WriteHeader(h); err != nil || content == nil {
			return err
		}
		_, err := io.CopyBuffer(entries, Metered(content, count), buffer)
		return err
	})
	switch {
	case err != nil:
		return fmt.Errorf("%s: %w", s.Path, err)
	case packed.Size != s.Size || packed.Entries != s.Entries:
		return fmt.Errorf("%s changed during the upload; try again", s.Path)
	}
	return errors.Join(entries.Close(), compressed.Close())
}

func withFile(path string, use func(*os.File) error) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	return use(f)
}

// visitFile visits a regular file, adding the bits of mode to its permissions.
func visitFile(path, name string, mode fs.FileMode, visit visitor) error {
	return withFile(path, func(f *os.File) error {
		info, err := f.Stat()
		if err != nil {
			return err
		}
		return visit(&tar.Header{Typeflag: tar.TypeReg, Name: name, Size: info.Size(), Mode: int64(info.Mode().Perm() | mode)}, f)
	})
}

// walkTree visits the entries below dir for which filter returns true. filter may return
// fs.SkipDir.
func walkTree(dir string, filter func(name string, d fs.DirEntry) (bool, error)) walker {
	return func(visit visitor) error {
		root, err := filepath.EvalSymlinks(dir)
		if err != nil {
			return err
		}
		return filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
			if err != nil || path == root {
				return err
			}
			name, err := filepath.Rel(root, path)
			if err != nil {
				return err
			}
			name = filepath.ToSlash(name)
			if keep, err := filter(name, d); !keep {
				return err
			}
			h := &tar.Header{Typeflag: tar.TypeFifo, Name: name} // stands for any special file
			switch d.Type() {
			case 0:
				return visitFile(path, name, 0, visit)
			case fs.ModeDir:
				info, err := d.Info()
				if err != nil {
					return err
				}
				h.Typeflag, h.Mode = tar.TypeDir, int64(info.Mode().Perm())
			case fs.ModeSymlink:
				h.Typeflag = tar.TypeSymlink
				if h.Linkname, err = os.Readlink(path); err != nil {
					return err
				}
				h.Linkname = filepath.ToSlash(h.Linkname)
			}
			return visit(h, nil)
		})
	}
}

// ClusterMarker is a file in each directory that supnode init has written.
const ClusterMarker = "supnode-cluster.yaml"

func holdsCluster(dir string) bool {
	_, err := os.Lstat(filepath.Join(dir, ClusterMarker))
	return err == nil
}

// walkDir visits a user's directory, without the files that are ignored.
func walkDir(dir string, omit []fs.FileInfo, m Mount) walker {
	return func(visit visitor) error {
		rules, err := readIgnoreFile(dir)
		if err != nil {
			return err
		}
		if holdsCluster(dir) {
			return fmt.Errorf("%s holds a cluster's keys, and %s; move the application to a directory of its own", dir, exposure)
		}
		return walkTree(dir, func(name string, d fs.DirEntry) (bool, error) {
			always := d.Name() == ".git" || d.Name() == ".DS_Store" || name == IgnoreFile || m.Hides(name) ||
				d.IsDir() && holdsCluster(filepath.Join(dir, name))
			skip, err := rules.MatchesOrParentMatches(name)
			switch {
			case err != nil:
				return false, fmt.Errorf("%s: %w", IgnoreFile, err)
			case d.IsDir() && (always || skip && !rules.includesBelow(dir, name)):
				return false, fs.SkipDir
			case always || skip:
				return false, nil
			}
			return !slices.ContainsFunc(omit, func(file fs.FileInfo) bool { return isFile(d, file) }) || rules.includesByName(name), nil
		})(visit)
	}
}

func isFile(d fs.DirEntry, file fs.FileInfo) bool {
	info, err := d.Info()
	return err == nil && os.SameFile(info, file)
}

func walkZip(path string) walker {
	return func(visit visitor) error {
		archive, err := zip.OpenReader(path)
		if err != nil {
			return err
		}
		defer archive.Close()
		for _, f := range archive.File {
			if err := visitZipEntry(f, visit); err != nil {
				return err
			}
		}
		return nil
	}
}

func visitZipEntry(f *zip.File, visit visitor) error {
	const encrypted, madeOnUnix, madeOnMacOS = 1, 3, 19
	if system := f.CreatorVersion >> 8; system != madeOnUnix && system != madeOnMacOS {
		if !utf8.ValidString(f.Name) {
			return invalidf("the name %.200q is in a Windows code page; make the archive with UTF-8 names, or use the directory", f.Name)
		}
		f.Name = strings.ReplaceAll(f.Name, `\`, "/") // as Windows PowerShell writes them
	}
	switch {
	case strings.HasPrefix(f.Name, "__MACOSX/"): // the Finder's metadata
		return nil
	case f.Flags&encrypted != 0:
		return invalidf("%.200q is encrypted; extract the archive and use the directory", f.Name)
	}
	file, err := f.Open()
	if err != nil {
		return fmt.Errorf("%q: %w", f.Name, err)
	}
	defer file.Close()
	h, content := &tar.Header{Typeflag: tar.TypeFifo, Name: f.Name, Mode: int64(f.Mode().Perm())}, bufio.NewReader(file)
	switch f.Mode().Type() {
	case 0:
		h.Typeflag, h.Size = tar.TypeReg, int64(f.UncompressedSize64)
	case fs.ModeDir:
		h.Typeflag = tar.TypeDir
	case fs.ModeSymlink:
		target, err := io.ReadAll(io.LimitReader(content, maxPath+1))
		if err != nil {
			return err
		}
		h.Typeflag, h.Linkname = tar.TypeSymlink, string(target)
	}
	if err := visit(h, content); err != nil {
		return err
	}
	if _, err := content.ReadByte(); err != io.EOF { // package zip compares the checksum at the end
		return invalidf("%.200q is damaged", f.Name)
	}
	return nil
}
