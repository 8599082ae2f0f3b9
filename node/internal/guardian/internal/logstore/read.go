package logstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

const (
	// MaxLogPage is the maximum number of bytes returned by one read.
	MaxLogPage = 256 << 10
	// MaxLogLines is the maximum value of LogRead.Lines.
	MaxLogLines = 1_000_000
	// maxLogWaiters limits the reads that wait for new output. Further reads ignore LogRead.Wait.
	maxLogWaiters = 128
)

// LogCursor is a position in a child's log. It identifies the file by inode, so it survives
// rotation. The zero value is the start of the first file.
type LogCursor struct {
	Device uint64 `cbor:"1,keyasint"`
	Inode  uint64 `cbor:"2,keyasint"`
	Born   int64  `cbor:"3,keyasint"` // creation time in ns, or 0 if unavailable
	Offset int64  `cbor:"4,keyasint"`
}

func (c LogCursor) sameFile(o LogCursor) bool {
	return c.Device == o.Device && c.Inode == o.Inode && c.Born == o.Born
}

// LogRead requests part of a log. It starts at From if set, otherwise at the start of incarnation
// Begin or a later one, otherwise at the last Lines lines.
type LogRead struct {
	Key   sup.Key          `cbor:"1,keyasint"`
	From  *LogCursor       `cbor:"2,keyasint,omitempty"`
	Begin *sup.Incarnation `cbor:"3,keyasint,omitempty"`
	Lines int              `cbor:"4,keyasint,omitempty"` // -1 for all lines
	// Wait is how long to wait for new output.
	Wait time.Duration `cbor:"5,keyasint,omitempty"`
	// Times prefixes each line with its timestamp.
	Times bool `cbor:"6,keyasint,omitempty" since:"2,optional"`
	// Only limits the read to one incarnation of a scheduled command, from its start unless From is set.
	Only *sup.Incarnation `cbor:"260,keyasint,omitempty" since:"4"`
	// Since, in Unix ms, leaves out those of the last Lines lines that began earlier.
	Since int64 `cbor:"1760,keyasint,omitempty" since:"13,optional"`
}

// LogPage is the result of a LogRead. If Next is nil, repeat the same request.
type LogPage struct {
	Data []byte     `cbor:"1,keyasint,omitempty"`
	Next *LogCursor `cbor:"2,keyasint,omitempty"`
	// More reports that more output is available now.
	More bool `cbor:"3,keyasint,omitempty"`
	// Lost reports that output between the cursor and Data was removed by rotation.
	Lost bool `cbor:"4,keyasint,omitempty"`
	// Incarnation wrote Data; a page never spans two. It is zero for output from before supnode
	// last started.
	Incarnation sup.Incarnation `cbor:"5,keyasint"`
	// Written is the time of the last write in Unix nanoseconds, or 0 if there is no log.
	Written int64 `cbor:"6,keyasint,omitempty" since:"2"`
	// Full reports that a read of all lines has found as many files as are kept, so that the log's start may be gone.
	Full bool `cbor:"1570,keyasint,omitempty" since:"12"`
	// Split reports that the stream of every byte of Data is known. Stderr then has the start and end of each part
	// from stderr. Neither is set with LogRead.Times.
	Split  bool     `cbor:"1710,keyasint,omitempty" since:"13"`
	Stderr [][2]int `cbor:"1711,keyasint,omitempty" since:"13"`
}

// Read reads a part of a child's log. A log that does not exist is empty. If the command has just exited,
// Read waits up to 3 s for its last output to be written, in addition to q.Wait.
func (l *Logs) Read(ctx context.Context, q LogRead) (LogPage, error) {
	path := l.path(q.Key)
	if err := l.check(path); err != nil {
		return LogPage{}, fmt.Errorf("log of %s: %w", q.Key, err)
	}
	l.mu.Lock()
	writer := l.open[path]
	l.mu.Unlock()
	if writer != nil {
		writer.awaitFinalOutput(ctx)
	}
	more, leave := l.listen(path)
	defer leave()
	p, err := l.read(path, q)
	if err != nil || q.Wait <= 0 || len(p.Data) > 0 || p.Lost || ctx.Err() != nil {
		return p, err
	}
	select {
	case l.places <- struct{}{}:
		defer func() { <-l.places }()
	default:
		return p, nil
	}
	select {
	case <-ctx.Done():
		return p, nil
	case <-time.After(q.Wait):
	case <-more:
	}
	return l.read(path, q)
}

// listener is shared by the readers waiting for one log.
type listener struct {
	more  chan struct{} // closed when something is written
	count int
}

// listen returns a channel that is closed on the next write to a log. The caller must call leave.
func (l *Logs) listen(path string) (more <-chan struct{}, leave func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	w := l.told[path]
	if w == nil {
		w = &listener{more: make(chan struct{})}
		l.told[path] = w
	}
	w.count++
	return w.more, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		w.count--
		if w.count == 0 && l.told[path] == w {
			delete(l.told, path)
		}
	}
}

func (l *Logs) read(path string, q LogRead) (p LogPage, err error) {
	files, err := openLog(path, l.config.MaxFiles)
	if err != nil {
		return LogPage{}, err
	}
	defer files.close()
	if len(files) > 0 {
		p.Written = files[len(files)-1].written
	}
	files.readTimes(path, l.config.MaxFiles)
	if q.Only != nil {
		err = files.pageOf(path, q, &p)
		return p, err
	}
	l.mu.Lock()
	begins := l.begins[path]
	l.mu.Unlock()
	var at LogCursor
	switch {
	case q.From != nil:
		at = *q.From
	case q.Begin != nil:
		i := slices.IndexFunc(begins, func(b begin) bool { return !b.inc.Less(*q.Begin) })
		if i < 0 {
			return p, nil // the incarnation's start is not recorded yet
		}
		at = begins[i].at
	case len(files) == 0:
		p.Next = &LogCursor{}
		return p, nil
	default:
		first, offset, err := files.since(q.Since)
		if err != nil {
			return LogPage{}, err
		}
		p.Full = q.Lines < 0 && len(files) >= l.config.MaxFiles && first == 0 && offset == 0
		at, err = files[first:].last(q.Lines, offset)
		if err != nil {
			return LogPage{}, err
		}
	}
	return p, files.page(at, begins, q.Times, &p)
}

// A logFile is an open file of a log.
type logFile struct {
	*os.File
	id      LogCursor
	size    int64
	written int64      // ns
	times   *lineTimes // nil if unavailable
}

// logFiles are the files of a log, the oldest first.
type logFiles []logFile

// openLog opens a log's files, newest first, so that a concurrent rotation can duplicate a file but
// not hide one.
func openLog(path string, most int) (files logFiles, err error) {
	for n := range most {
		f, err := os.OpenFile(rotated(path, n), os.O_RDONLY|unix.O_NONBLOCK, 0)
		if errors.Is(err, os.ErrNotExist) {
			if n == 0 {
				continue // rotation in progress
			}
			break
		}
		if err != nil {
			files.close()
			return nil, err
		}
		id, err := cursorOf(f)
		info, failed := f.Stat()
		err = errors.Join(err, failed)
		if err == nil && !info.Mode().IsRegular() {
			err = fmt.Errorf("%s is not a regular file", f.Name())
		}
		if err != nil {
			f.Close()
			files.close()
			return nil, err
		}
		if len(files) > 0 && files[0].id.sameFile(id) {
			f.Close()
			continue
		}
		files = append(logFiles{{File: f, id: id, size: info.Size(), written: info.ModTime().UnixNano()}}, files...)
	}
	return files, nil
}

func (files logFiles) close() {
	for _, f := range files {
		f.Close()
		if f.times != nil {
			f.times.Close()
		}
	}
}

// last returns the position of the last n lines, or of all if n is -1. An unterminated line counts.
// The lines begin at offset start of the first file.
func (files logFiles) last(n int, start int64) (LogCursor, error) {
	buffer := make([]byte, 64<<10)
	newest := len(files) - 1
	if n == 0 {
		return files[newest].at(files[newest].size), nil
	}
	for i := newest; i >= 0 && n > 0; i-- {
		f, floor := files[i], int64(0)
		if i == 0 {
			floor = start
		}
		for end := f.size; end > floor; {
			from := max(floor, end-int64(len(buffer)))
			part := buffer[:end-from]
			if _, err := f.ReadAt(part, from); err != nil && err != io.EOF {
				return LogCursor{}, err
			}
			if i == newest && end == f.size && part[len(part)-1] == '\n' {
				part = part[:len(part)-1] // a trailing newline does not start a line
			}
			for len(part) > 0 {
				newline := bytes.LastIndexByte(part, '\n')
				if newline < 0 {
					break
				}
				n--
				if n == 0 {
					return f.at(from + int64(newline) + 1), nil
				}
				part = part[:newline]
			}
			end = from
		}
	}
	return files[0].at(start), nil
}

func (f logFile) at(offset int64) LogCursor {
	c := f.id
	c.Offset = offset
	return c
}

// page reads from a cursor, across files, up to the start of the next incarnation.
func (files logFiles) page(at LogCursor, begins []begin, times bool, p *LogPage) error {
	p.Next = &at
	if len(files) == 0 {
		return nil
	}
	i := slices.IndexFunc(files, func(f logFile) bool { return f.id.sameFile(at) })
	if i < 0 || at.Offset > files[i].size {
		p.Lost = at != LogCursor{}
		i, at.Offset = 0, 0
	}
	for ; i < len(files); i++ {
		f := files[i]
		end := files.untilBegin(i, at.Offset, begins, p)
		if room := int64(MaxLogPage - len(p.Data)); end > at.Offset && room > 0 {
			part := make([]byte, min(room, end-at.Offset))
			n, err := f.ReadAt(part, at.Offset)
			if err != nil && err != io.EOF {
				return err
			}
			part = part[:n]
			if times {
				part, n, err = files.stamped(i, part, at.Offset, int(room))
				if err != nil {
					return err
				}
			} else {
				p.noteStreams(f.times, at.Offset, n)
			}
			p.Data = append(p.Data, part...)
			at.Offset += int64(n)
		}
		at = f.at(at.Offset)
		if at.Offset < f.size || end < f.size {
			p.More = true
			return nil
		}
		if i+1 < len(files) {
			at = files[i+1].at(0)
		}
	}
	return nil
}

// untilBegin returns the offset in file i at which the page must end: the start of the next
// incarnation or the end of the file. It sets the incarnation of an empty page.
func (files logFiles) untilBegin(i int, offset int64, begins []begin, p *LogPage) (end int64) {
	for _, b := range begins { // oldest first, starting with those in deleted files
		in := slices.IndexFunc(files, func(f logFile) bool { return f.id.sameFile(b.at) })
		switch {
		case in > i || in == i && b.at.Offset > offset:
			if in == i {
				return b.at.Offset
			}
			return files[i].size
		case len(p.Data) > 0 && (in == i && b.at.Offset == offset || p.Incarnation.Less(b.inc)): // or at the end of the last file
			return offset
		case len(p.Data) == 0:
			p.Incarnation = b.inc
		}
	}
	return files[i].size
}
