package logstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sort"
	"time"

	"golang.org/x/sys/unix"
)

// Timestamps are stored in .CHILD.log.times so that CHILD.log holds only the command's output. The
// header identifies the log file by inode and is followed by spans in order. Bytes outside any span
// have no timestamp.

// A span is a part of a log file that was written within one millisecond.
type span struct {
	from   int64
	length uint16
	at     int64 // Unix ms
	stream Stream
}

const (
	spanSize, timesHeader = 16, 24
	streamShift           = 62 // the stream takes the top bits of from
	timesMagic            = "suptimes"
	// stampForm is the layout of a line's timestamp prefix.
	stampForm = "2006-01-02T15:04:05.000Z "
)

func (s span) encode() []byte {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, spanSize), uint64(s.stream)<<streamShift|uint64(s.from))
	return binary.BigEndian.AppendUint64(b, uint64(s.at)<<16|uint64(s.length))
}

func decodeSpan(b []byte) span {
	first, rest := binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])
	return span{
		from: int64(first & (1<<streamShift - 1)), length: uint16(rest),
		at: int64(rest >> 16), stream: Stream(first >> streamShift),
	}
}

// headerOf identifies a log file. It omits the device number, which can change at reboot.
func headerOf(id LogCursor) []byte {
	b := binary.BigEndian.AppendUint64([]byte(timesMagic), id.Inode)
	return binary.BigEndian.AppendUint64(b, uint64(id.Born))
}

// timesPath returns the path of a log's timestamp file. IDs cannot start with a dot, so it never
// collides.
func timesPath(log string) string {
	return filepath.Join(filepath.Dir(log), "."+filepath.Base(log)+".times")
}

// lineTimes holds the timestamps of one log file.
type lineTimes struct {
	*os.File
	count int64
	last  span // the last span written

	known []span // spans cached for reading
	all   bool   // known includes the last span
}

// openTimes opens a timestamp file, whose header identifies its log file.
func openTimes(path string, flags int) (t *lineTimes, header []byte, err error) {
	f, err := os.OpenFile(path, flags|unix.O_NONBLOCK, 0o640)
	if err != nil {
		return nil, nil, err
	}
	info, err := f.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = fmt.Errorf("%s is not a regular file", path)
	}
	header = make([]byte, timesHeader)
	if err == nil && info.Size() >= timesHeader {
		_, err = f.ReadAt(header, 0)
	}
	if err != nil {
		f.Close()
		return nil, nil, err
	}
	return &lineTimes{File: f, count: max(0, info.Size()-timesHeader) / spanSize}, header, nil
}

// timesFor opens the timestamps of the current log file for appending, rotating older ones.
func (l *Logs) timesFor(log string, id LogCursor) (*lineTimes, error) {
	path := timesPath(log)
	t, header, err := openTimes(path, os.O_RDWR)
	switch {
	case err == nil && bytes.Equal(header, headerOf(id)):
		if t.count > 0 {
			t.last, err = t.span(t.count - 1)
		}
	case err == nil:
		t.Close()
		if err := l.shift(path); err != nil {
			return nil, err
		}
		fallthrough
	case errors.Is(err, os.ErrNotExist):
		t, _, err = openTimes(path, os.O_RDWR|os.O_CREATE|os.O_TRUNC)
		if err == nil {
			_, err = t.WriteAt(headerOf(id), 0)
		}
	}
	if err != nil && t != nil {
		t.Close()
		t = nil
	}
	return t, err
}

func (t *lineTimes) span(i int64) (span, error) {
	b := make([]byte, spanSize)
	_, err := t.ReadAt(b, timesHeader+i*spanSize)
	return decodeSpan(b), err
}

// add notes when a part of the log was written.
func (t *lineTimes) add(from int64, length int, at time.Time, stream Stream) error {
	if from < t.last.from { // the log was truncated
		if err := t.Truncate(timesHeader); err != nil {
			return err
		}
		t.count, t.last = 0, span{}
	}
	s := span{from: from, length: uint16(length), at: at.UnixMilli(), stream: stream}
	if whole := int(t.last.length) + length; t.count > 0 && s.at == t.last.at && s.stream == t.last.stream &&
		s.from == t.last.from+int64(t.last.length) && whole <= 1<<16-1 {
		s.from, s.length = t.last.from, uint16(whole)
		t.count--
	}
	if _, err := t.WriteAt(s.encode(), timesHeader+t.count*spanSize); err != nil {
		return err
	}
	t.count++
	t.last = s
	return nil
}

// size returns the size of the timestamp file.
func (t *lineTimes) size() int64 {
	if t == nil {
		return 0
	}
	return t.count * spanSize
}

// readTimes matches timestamp files to log files, even after renames. Unreadable files are ignored.
func (files logFiles) readTimes(log string, most int) {
	for n := range most {
		t, header, err := openTimes(rotated(timesPath(log), n), os.O_RDONLY)
		if err != nil {
			continue
		}
		i := slices.IndexFunc(files, func(f logFile) bool { return f.times == nil && bytes.Equal(header, headerOf(f.id)) })
		if i < 0 {
			t.Close()
			continue
		}
		files[i].times = t
	}
}

// at returns the timestamp prefix for the byte at an offset, or nothing if it is unknown.
func (t *lineTimes) at(offset int64) string {
	s := t.spanAt(offset)
	if s.length == 0 {
		return ""
	}
	return time.UnixMilli(s.at).UTC().Format(stampForm)
}

// load ensures that known includes the last span starting at or before an offset.
func (t *lineTimes) load(offset int64) bool {
	if n := len(t.known); n > 0 && offset >= t.known[0].from && (t.all || offset < t.known[n-1].from) {
		return true
	}
	var failed error
	first := int64(sort.Search(int(t.count), func(i int) bool {
		s, err := t.span(int64(i))
		failed = errors.Join(failed, err)
		return s.from > offset
	}) - 1)
	if failed != nil || first < 0 {
		return false
	}
	b := make([]byte, min(t.count-first, 1024)*spanSize)
	if _, err := t.ReadAt(b, timesHeader+first*spanSize); err != nil {
		return false
	}
	t.known = t.known[:0]
	for s := range slices.Chunk(b, spanSize) {
		t.known = append(t.known, decodeSpan(s))
	}
	t.all = first+int64(len(t.known)) == t.count
	return true
}

// stamped prefixes timestamps to the lines read at an offset of file i, up to the size limit.
func (files logFiles) stamped(i int, part []byte, offset int64, room int) (text []byte, taken int, err error) {
	begins, err := files.beginsLine(i, offset)
	for err == nil && taken < len(part) && len(text) < room {
		if begins {
			text = append(text, files[i].times.at(offset+int64(taken))...)
		}
		line := part[taken:]
		if end := bytes.IndexByte(line, '\n'); end >= 0 {
			line = line[:end+1]
		}
		line = line[:min(len(line), max(1, room-len(text)))]
		text = append(text, line...)
		taken += len(line)
		begins = line[len(line)-1] == '\n'
	}
	return text, taken, err
}

// beginsLine reports whether a line starts at an offset of file i. Lines can span files.
func (files logFiles) beginsLine(i int, offset int64) (bool, error) {
	for offset == 0 {
		i--
		if i < 0 {
			return true, nil
		}
		offset = files[i].size
	}
	var before [1]byte
	_, err := files[i].ReadAt(before[:], offset-1)
	return before[0] == '\n', err
}
