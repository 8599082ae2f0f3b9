package logstore

import (
	"bufio"
	"io"
	"sort"
	"time"
)

// modTimeSlack allows for the coarse clock from which file systems take modification times.
const modTimeSlack = 2 * time.Second

// since returns the file and offset of the first line that may have begun at or after a time in Unix ms, or else
// the end of the log. It reads none of the earlier text. files is not empty.
func (files logFiles) since(ms int64) (first int, offset int64, err error) {
	if ms == 0 {
		return 0, 0, nil
	}
	for i, f := range files {
		if offset := f.writtenBefore(ms); offset < f.size {
			return files.nextLine(i, offset)
		}
	}
	newest := len(files) - 1
	return newest, files[newest].size, nil
}

// writtenBefore returns the offset of a file's first span from a time in Unix ms on, or else its size. A file whose
// timestamps cannot be read is skipped only if it was last modified before that time.
func (f logFile) writtenBefore(ms int64) int64 {
	if time.Unix(0, f.written).Add(modTimeSlack).UnixMilli() < ms {
		return f.size
	}
	if f.times == nil {
		return 0
	}
	first := int64(sort.Search(int(f.times.count), func(i int) bool {
		s, err := f.times.span(int64(i))
		return err != nil || s.at >= ms
	}))
	if first == f.times.count {
		return f.size
	}
	s, err := f.times.span(first)
	if err != nil {
		return 0
	}
	return min(s.from, f.size) // a timestamp is written before its text
}

// nextLine returns the first position from an offset of file i on at which a line begins, or the end of the log.
func (files logFiles) nextLine(i int, offset int64) (int, int64, error) {
	if begins, err := files.beginsLine(i, offset); begins || err != nil {
		return i, offset, err
	}
	for {
		rest := bufio.NewReader(io.NewSectionReader(files[i], offset, files[i].size-offset))
		part, err := rest.ReadSlice('\n')
		offset += int64(len(part))
		switch {
		case err == bufio.ErrBufferFull:
		case err != io.EOF:
			return i, offset, err
		case i == len(files)-1:
			return i, offset, nil
		default:
			i, offset = i+1, 0
		}
	}
}
