package volumes

import (
	"archive/tar"
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/supnode/supnode/internal/host/diskspace"
)

// Package tar reads GNU's sparse format 1.0, but cannot write it or say where the holes are.

const (
	sparseRecord = "GNU.sparse."
	tarBlock     = 512
	// maxExtents keeps a file's map within the size that package tar reads. The last extent covers the rest.
	maxExtents = 16 << 10
	// maxSparseSize bounds the time that an import spends on the holes of one file.
	maxSparseSize = 16 << 40
	// holeSize is the unit in which an import looks for zeros.
	holeSize = 4 << 10
)

type extent struct{ offset, length int64 }

// dataExtents returns the parts of a file that hold data, or nil if it has no holes or they cannot be found.
func dataExtents(f *os.File, size int64) (data []extent) {
	if first, err := f.Seek(0, unix.SEEK_HOLE); size == 0 || err != nil || first >= size {
		return nil
	}
	for end := int64(0); end < size; {
		start, err := f.Seek(end, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) {
			return append(data, extent{size, 0}) // GNU tar needs it to extend the file
		} else if err == nil {
			end, err = f.Seek(start, unix.SEEK_HOLE)
		}
		if err != nil {
			return nil
		}
		if len(data) == maxExtents {
			end = size
		}
		data = append(data, extent{start, end - start})
	}
	return data
}

// packSparse writes the entry of a file without its holes.
func packSparse(w io.Writer, h *tar.Header, f *os.File, data []extent, buffer []byte) error {
	layout, stored := fmt.Appendln(nil, len(data)), int64(0)
	for _, e := range data {
		layout, stored = fmt.Appendf(layout, "%d\n%d\n", e.offset, e.length), stored+e.length
	}
	layout = append(layout, make([]byte, -len(layout)&(tarBlock-1))...)

	// The writer drops the records of sparse files, so they get another prefix of the same length at first.
	standIn := ("GNU" + rand.Text())[:len(sparseRecord)]
	entry := *h
	entry.Name, entry.Size = "./GNUSparseFile.0/data", int64(len(layout))+stored
	entry.PAXRecords = map[string]string{
		standIn + "major": "1", standIn + "minor": "0", standIn + "name": h.Name, standIn + "realsize": strconv.FormatInt(h.Size, 10),
	}
	maps.Copy(entry.PAXRecords, h.PAXRecords)
	var header bytes.Buffer
	if err := tar.NewWriter(&header).WriteHeader(&entry); err != nil {
		return err
	}
	if _, err := w.Write(append(bytes.ReplaceAll(header.Bytes(), []byte(standIn), []byte(sparseRecord)), layout...)); err != nil {
		return err
	}
	for _, e := range data {
		if n, err := io.CopyBuffer(w, io.NewSectionReader(f, e.offset, e.length), buffer); err != nil {
			return err
		} else if n < e.length {
			return fmt.Errorf("%s has shrunk while it was read", f.Name())
		}
	}
	_, err := w.Write(make([]byte, -stored&(tarBlock-1)))
	return err
}

func isSparse(h *tar.Header) bool {
	return h.Typeflag == tar.TypeGNUSparse || h.PAXRecords[sparseRecord+"major"] != "" || h.PAXRecords[sparseRecord+"numblocks"] != ""
}

// fillSparse writes a file in dir, and leaves holes for its zeros.
func fillSparse(f *os.File, h *tar.Header, contents io.Reader, dir string) error {
	if h.Size > maxSparseSize {
		return fmt.Errorf("the sparse file %.200q is larger than %d TiB", h.Name, maxSparseSize>>40)
	}
	buffer, zeros := make([]byte, chunkSize), make([]byte, chunkSize)
	for offset := int64(0); offset < h.Size; offset += chunkSize {
		chunk := buffer[:min(chunkSize, h.Size-offset)]
		if _, err := io.ReadFull(contents, chunk); err != nil {
			return err
		} else if bytes.Equal(chunk, zeros[:len(chunk)]) {
			continue
		}
		err := diskspace.Check(dir, chunkSize)
		for at := 0; err == nil && at < len(chunk); at += holeSize {
			if block := chunk[at:min(at+holeSize, len(chunk))]; !bytes.Equal(block, zeros[:len(block)]) {
				_, err = f.WriteAt(block, offset+int64(at))
			}
		}
		if err != nil {
			return err
		}
	}
	return f.Truncate(h.Size)
}
