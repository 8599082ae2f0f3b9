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

	"github.com/klauspost/compress/zstd"
	"github.com/moby/patternmatcher"
	"github.com/moby/patternmatcher/ignorefile"
)

// IgnoreFile lists the paths that are left out of a directory's bundle, in .dockerignore syntax.
const IgnoreFile = ".supnodeignore"

var tarSuffixes = []string{".tar", ".tar.gz", ".tgz", ".tar.zst", ".tzst"}

// Source is a local directory, archive or file that can be packed as a bundle.
type Source struct {
	Summary
	Path string
	walk walker
}

// Open reads a directory, a tar or zip archive, or a single file, and computes its digest. Archives
// are recognized by their suffix. A single file becomes executable.
func Open(path string) (*Source, error) {
	name := strings.ToLower(path)
	switch info, err := os.Stat(path); {
	case err != nil || !info.Mode().IsRegular():
	case strings.HasSuffix(name, ".zip"):
		return newSource(path, walkZip(path))
	case slices.ContainsFunc(tarSuffixes, func(suffix string) bool { return strings.HasSuffix(name, suffix) }):
		return newSource(path, func(visit visitor) error {
			return withFile(path, func(f *os.File) error { return walkTar(f)(visit) })
		})
	case strings.HasSuffix(name, ".tar.xz") || strings.HasSuffix(name, ".tar.bz2"):
		return nil, fmt.Errorf("%s: only gzip and zstd compression are supported; extract the archive and use the directory", path)
	}
	return OpenAs(path, filepath.Base(path))
}

// OpenAs is like Open, but any file, even an archive, becomes the single entry name.
func OpenAs(path, name string) (*Source, error) {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return nil, err
	case info.IsDir():
		return newSource(path, walkDir(path))
	case !info.Mode().IsRegular():
		return nil, fmt.Errorf("%s is not a regular file or a directory", path)
	}
	return newSource(path, func(visit visitor) error { return visitFile(path, name, 0o755, visit) })
}

func newSource(path string, walk walker) (*Source, error) {
	summary, err := summarize(walk, nil)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return &Source{summary, path, walk}, nil
}

// Pack writes the bundle's archive. It calls progress, unless that is nil, with the bytes of file
// content packed so far. It does not hash the files again, so the receiver must check the digest.
func (s *Source) Pack(w io.Writer, progress func(done int64)) error {
	const window = 1 << 20 // the decoder would move a larger one in memory after every MiB
	compressed, err := zstd.NewWriter(w, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(window))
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
			if keep, err := filter(name, d); !keep {
				return err
			}
			h := &tar.Header{Typeflag: tar.TypeFifo, Name: name} // stands for any special file
			switch d.Type() {
			case 0:
				return visitFile(path, name, 0, visit)
			case fs.ModeDir:
				h.Typeflag = tar.TypeDir
			case fs.ModeSymlink:
				h.Typeflag = tar.TypeSymlink
				if h.Linkname, err = os.Readlink(path); err != nil {
					return err
				}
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
func walkDir(dir string) walker {
	return func(visit visitor) error {
		ignored, included, err := readIgnoreFile(filepath.Join(dir, IgnoreFile))
		if err != nil {
			return fmt.Errorf("%s: %w", IgnoreFile, err)
		}
		if holdsCluster(dir) {
			return fmt.Errorf("%s holds a cluster's keys, and every user of a node can read a bundle; "+
				"move the application to a directory of its own", dir)
		}
		return walkTree(dir, func(name string, d fs.DirEntry) (bool, error) {
			always := d.Name() == ".git" || d.Name() == ".DS_Store" || name == IgnoreFile || d.IsDir() && holdsCluster(filepath.Join(dir, name))
			skip, err := ignored.MatchesOrParentMatches(name)
			switch {
			case err != nil:
				return false, fmt.Errorf("%s: %w", IgnoreFile, err)
			case d.IsDir() && (always || skip && !ignored.Exclusions()):
				return false, fs.SkipDir
			case always || skip:
				return false, nil
			case d.Name() != ".env" || d.IsDir():
				return true, nil
			}
			if wanted, _ := included.MatchesOrParentMatches(name); !wanted {
				return false, fmt.Errorf("%s may hold secrets, and every user of a node can read a bundle; "+
					"add the line %q to %s to leave it out, or %q to upload it", name, name, IgnoreFile, "!"+name)
			}
			return true, nil
		})(visit)
	}
}

// readIgnoreFile returns the patterns of a file that may be missing, and separately its exceptions
// that mention .env.
func readIgnoreFile(path string) (ignored, included *patternmatcher.PatternMatcher, err error) {
	var patterns, exceptions []string
	err = withFile(path, func(f *os.File) (err error) {
		patterns, err = ignorefile.ReadAll(f)
		return err
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, err
	}
	for _, p := range patterns {
		// An exception such as !src says nothing about the .env files below it.
		if exception, ok := strings.CutPrefix(p, "!"); ok && strings.Contains(filepath.Base(exception), ".env") {
			exceptions = append(exceptions, exception)
		}
	}
	if ignored, err = patternmatcher.New(patterns); err == nil {
		included, err = patternmatcher.New(exceptions)
	}
	return ignored, included, err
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
