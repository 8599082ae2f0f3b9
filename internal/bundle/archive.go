package bundle

import (
	"archive/tar"
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"regexp"

	"github.com/klauspost/compress/zstd"

	sup "github.com/supnode/supnode/supervisor"
)

const (
	bufferSize = 128 << 10
	// maxWindow bounds the memory of the zstd decoder. It covers compression levels up to 20.
	maxWindow = 32 << 20
)

var (
	otherFormat = regexp.MustCompile(`^(PK\x03\x04|BZh[1-9]1AY&SY)`)
	// skippableFrame matches the metadata with which pzstd begins.
	skippableFrame = regexp.MustCompile(`^[\x50-\x5f]\x2a\x4d\x18`)
)

// Verify reads an archive to its end and describes its contents. Unless want is empty, the bundle
// must have that digest.
func Verify(archive io.Reader, want sup.Digest) (Summary, error) {
	s, err := summarize(walkTar(archive), nil)
	if err != nil {
		return s, err
	}
	return s, s.check(want)
}

// ReadFiles passes the content of each regular file in an archive to visit, up to the limit on a command's files.
func ReadFiles(archive io.Reader, visit func(content []byte)) error {
	room := int64(sup.MaxFileBytes)
	return walkTar(archive)(func(h *tar.Header, content io.Reader) error {
		if h.Typeflag != tar.TypeReg {
			return nil
		}
		if room -= h.Size; room < 0 {
			return ErrFilesTooLarge
		}
		text, err := io.ReadAll(content)
		if err == nil {
			visit(text)
		}
		return err
	})
}

// walkTar reads a tar archive that may be compressed.
func walkTar(archive io.Reader) walker {
	return func(visit visitor) error {
		raw := &boundedReader{r: archive}
		// The decoders do not distinguish malformed data from a failure of their source.
		explain := func(err error) error {
			switch {
			case err == nil || err == io.EOF || errors.Is(err, ErrTooLarge):
				return err
			case raw.err != nil:
				return raw.err
			case errors.Is(err, zstd.ErrWindowSizeExceeded) || errors.Is(err, zstd.ErrDecoderSizeExceeded):
				return invalidf("the archive needs a zstd window above %s; compress it without --long and --ultra", sup.Size(maxWindow))
			case errors.Is(err, io.ErrUnexpectedEOF):
				return invalidf("the archive is truncated")
			}
			return invalidf("the archive is damaged or is not a tar file (%s)", err)
		}
		buffered := bufio.NewReaderSize(raw, bufferSize)
		if magic, _ := buffered.Peek(10); otherFormat.Match(magic) || bytes.HasPrefix(magic, []byte("\xfd7zXZ")) {
			return invalidf(
				"the archive is in zip, xz or bzip2 format; use tar with gzip or zstd, or upload a .zip file with supnode bundles put")
		}
		plain, err := decompress(buffered)
		if err != nil {
			return explain(err)
		}
		defer plain.Close()
		stream := &boundedReader{r: plain}
		entries := tar.NewReader(stream)
		content := readerFunc(func(p []byte) (int, error) {
			n, err := entries.Read(p)
			return n, explain(err)
		})
		for {
			h, err := entries.Next()
			switch {
			case err == io.EOF && stream.ended: // package tar does not require the end marker
				return explain(io.ErrUnexpectedEOF)
			case err == io.EOF:
				_, err = io.Copy(io.Discard, stream) // verifies the checksum of the compression
				if raw.err == nil && isPadding(err, raw.n) {
					_, err = io.Copy(io.Discard, buffered)
				}
				return explain(err)
			case err != nil:
				return explain(err)
			}
			if err := visit(h, content); err != nil {
				return err
			}
		}
	}
}

func decompress(r *bufio.Reader) (io.ReadCloser, error) {
	switch magic, _ := r.Peek(4); {
	case bytes.Equal(magic, []byte("\x28\xb5\x2f\xfd")) || skippableFrame.Match(magic):
		d, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow))
		if err != nil {
			return nil, err
		}
		return d.IOReadCloser(), nil
	case bytes.HasPrefix(magic, []byte("\x1f\x8b")):
		return gzip.NewReader(r)
	}
	return io.NopCloser(r), nil
}

// isPadding reports whether a decoder has failed on the zeros with which bsdtar fills its last block.
// The decoder has then verified its checksum. A few zeros look like a truncated header.
func isPadding(err error, archiveSize int64) bool {
	const block = 512
	return errors.Is(err, gzip.ErrHeader) || errors.Is(err, zstd.ErrMagicMismatch) ||
		errors.Is(err, io.ErrUnexpectedEOF) && archiveSize%block == 0
}

// boundedReader fails after maxArchive bytes and remembers how its source ended.
type boundedReader struct {
	r     io.Reader
	n     int64
	ended bool  // a read found no more data
	err   error // a failure of r
}

func (b *boundedReader) Read(p []byte) (n int, err error) {
	n, err = b.r.Read(p)
	if b.n += int64(n); b.n > maxArchive {
		err = fmt.Errorf("%w: the archive exceeds %d bytes", ErrTooLarge, int64(maxArchive))
	}
	if err == io.EOF {
		b.ended = n == 0
	} else if err != nil {
		b.err = err
	}
	return n, err
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// Metered returns a reader that calls after with the size of each read, and fails if after does.
func Metered(r io.Reader, after func(n int) error) io.Reader {
	return readerFunc(func(p []byte) (int, error) {
		n, err := r.Read(p)
		if err == nil || err == io.EOF {
			if err := after(n); err != nil {
				return n, err
			}
		}
		return n, err
	})
}
