package logstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/supnode/supnode/internal/host/diskspace"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// maxQueued limits the chunks queued per log, and pieceSize the size of each.
	maxQueued, pieceSize = 8, 32 << 10
	// maxWholeLine is the room that a file keeps for the rest of an unfinished line.
	maxWholeLine = 1 << 20
	// stallFor is how long a blocked log may delay a command before output is dropped.
	stallFor = time.Second
	// finalOutputWait is how long after a command's exit readers wait for its queued output.
	finalOutputWait = 3 * time.Second
	// warnEvery is the minimum interval between warnings about one log.
	warnEvery = time.Minute
	// retryInterval is how often a blocked log is tried while its command is silent.
	retryInterval = 5 * time.Second
)

// errStalled is the reason for dropping output while a write is blocked.
var errStalled = errors.New("the disk is not responding")

// Writer writes one child's output. Output that cannot be written is dropped rather than
// blocking the command, and the gap is noted in the file. Writes happen in an on-demand goroutine
// because a disk may hang.
type Writer struct {
	logs *Logs
	path string

	users int // guarded by logs.mu, which is taken after mu

	mu       sync.Mutex // guards what follows
	queue    []piece    // the first piece is being written
	writing  bool       // the writer goroutine is running
	progress chan struct{}
	stalled  bool // the queue made no progress for stallFor
	lost     int64
	why      error // why output is being dropped, or nil
	warned   time.Time
	released time.Time // of the last Release
	final    int       // pieces that were queued before the last Release and are not yet written

	// Owned by the writer goroutine.
	file   *os.File
	opened os.FileInfo // describes file when it was opened
	length int64
	times  *lineTimes      // nil = not open
	inLine bool            // the file ends in an unterminated line
	fresh  sup.Incarnation // the incarnation that has no output yet, if any
	index  bool            // it was begun with BeginIndexed
}

// piece is a chunk of output, the start of an incarnation, or a retry.
type piece struct {
	at     time.Time
	text   []byte
	stream Stream
	begin  sup.Incarnation
	index  bool // the log needs an index
	retry  bool // it writes only the notice of lost output
}

var pieces = sync.Pool{New: func() any { b := make([]byte, pieceSize); return &b }}

func newWriter(l *Logs, path string) *Writer {
	return &Writer{logs: l, path: path, progress: make(chan struct{})}
}

// Append writes whole lines to a log that has no Writer, and rotates it only between them.
func Append(l *Logs, k sup.Key, lines []byte) error {
	c := newWriter(l, l.path(k))
	defer c.close()
	for len(lines) > 0 {
		text := lines[:min(len(lines), pieceSize)]
		if end := bytes.LastIndexByte(text, '\n'); end >= 0 {
			text = text[:end+1]
		}
		if _, _, err := c.append(piece{at: time.Now(), text: text}, 0, nil); err != nil {
			return err
		}
		lines = lines[len(text):]
	}
	return nil
}

// Begin marks the start of an incarnation's output.
func (c *Writer) Begin(inc sup.Incarnation) { c.put(piece{begin: inc}) }

// BeginIndexed is like Begin, but lets the incarnation be read with LogRead.Only.
func (c *Writer) BeginIndexed(inc sup.Incarnation) { c.put(piece{begin: inc, index: true}) }

// Write queues output. It never fails and does not retain p.
func (c *Writer) Write(p []byte) (int, error) { return c.Stream(Merged).Write(p) }

func (c *Writer) putText(p []byte, stream Stream) {
	for rest := p; len(rest) > 0; {
		text := *pieces.Get().(*[]byte)
		text = text[:copy(text[:pieceSize], rest)]
		rest = rest[len(text):]
		c.put(piece{text: text, stream: stream})
	}
}

func (c *Writer) put(p piece) {
	p.at = time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.queue) >= maxQueued && !c.stalled {
		c.awaitSpace()
	}
	if len(c.queue) >= maxQueued {
		c.drop(len(p.text), errStalled)
		p.free()
		return
	}
	c.enqueue(p)
}

// retry finds out whether a blocked log is writable again, which a silent command would never show.
func (c *Writer) retry() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.why != nil && !c.writing {
		c.enqueue(piece{at: time.Now(), retry: true})
	}
}

// enqueue passes a piece to the writer goroutine. c.mu must be held.
func (c *Writer) enqueue(p piece) {
	c.queue = append(c.queue, p)
	if !c.writing {
		c.writing = true
		c.logs.work.Go(c.write)
	}
}

// awaitSpace waits up to stallFor for space in the queue. It releases c.mu while waiting.
func (c *Writer) awaitSpace() {
	stallTimer := time.NewTimer(stallFor)
	defer stallTimer.Stop()
	for len(c.queue) >= maxQueued && !c.stalled {
		progress := c.progress
		c.mu.Unlock()
		late := false
		select {
		case <-progress:
		case <-stallTimer.C:
			late = true
		}
		c.mu.Lock()
		c.stalled = late && len(c.queue) >= maxQueued
	}
}

// drop counts lost output and warns when the loss begins. c.mu must be held.
func (c *Writer) drop(n int, why error) {
	c.lost += int64(n)
	c.logs.lost.Add(uint64(n))
	if c.why != nil {
		return
	}
	c.why = why
	c.logs.block(c.path, why)
	if now := time.Now(); now.Sub(c.warned) >= warnEvery || c.warned.IsZero() {
		c.warned = now
		c.logs.logger.Warn("cannot write command log; dropping output", "log", c.path, "error", why)
	}
}

// write drains the queue.
func (c *Writer) write() {
	c.mu.Lock()
	for len(c.queue) > 0 {
		p, lost, why := c.queue[0], c.lost, c.why
		c.mu.Unlock()
		written, noticed, err := c.append(p, lost, why)
		c.mu.Lock()
		c.queue, c.stalled = c.queue[1:], false
		c.final = max(0, c.final-1)
		if noticed {
			c.lost -= lost
		}
		switch {
		case err != nil:
			c.drop(len(p.text)-written, err)
		case c.why != nil && c.lost == 0:
			c.why = nil
			c.logs.block(c.path, nil)
			c.logs.logger.Info("command log is writable again", "log", c.path, "lost_bytes", lost)
		}
		close(c.progress)
		c.progress = make(chan struct{})
		p.free()
		c.logs.wakeReaders(c.path)
	}
	c.queue, c.writing = nil, false
	c.closeIfUnused()
	c.mu.Unlock()
}

// closeIfUnused closes a log that has no users and no queued output. c.mu must be held.
func (c *Writer) closeIfUnused() {
	c.logs.mu.Lock()
	defer c.logs.mu.Unlock()
	if c.users == 0 && !c.writing {
		delete(c.logs.open, c.path)
		delete(c.logs.blocked, c.path)
		c.why = nil // so that no retry reopens the file
		c.close()
	}
}

func (p piece) free() {
	if p.text != nil {
		b := p.text[:pieceSize]
		pieces.Put(&b)
	}
}

// append writes a piece, preceded by a notice of lost output. noticed reports that the notice was
// written.
func (c *Writer) append(p piece, lost int64, why error) (written int, noticed bool, err error) {
	c.checkFile()
	if c.file == nil {
		if err := c.openFile(); err != nil {
			return 0, false, err
		}
	}
	size, most := int64(len(p.text)), c.logs.config.MaxSize
	// Collectors need whole lines, so a file rotates early if it might have no room for the end of one.
	isFull := c.length+size > most || c.times.size() >= max(most, MinLogSize)
	isTight := size > 0 && p.text[size-1] != '\n' && c.length+size > most-min(most/8, maxWholeLine)
	switch lineEnd := bytes.IndexByte(p.text, '\n') + 1; {
	case p.retry || c.length == 0 || !isFull && !isTight:
	case c.inLine && 0 < lineEnd && lineEnd < len(p.text):
		return c.appendSplit(p, lineEnd, lost, why)
	case c.inLine && (!isFull || lineEnd > 0 && c.length+size <= most):
	default:
		if err := c.rotate(); err != nil {
			return 0, false, err
		}
	}
	if p.retry {
		size = pieceSize // room for the notice alone does not make the log writable
	}
	if err := diskspace.CheckUrgent(c.logs.dir, size); err != nil {
		return 0, false, err
	}
	if lost > 0 {
		notice := fmt.Sprintf("supnode: %d bytes of output are missing here: %v\n", lost, why)
		if c.inLine {
			notice = "\n" + notice
		}
		if _, err := c.add([]byte(notice), p.at, Merged); err != nil {
			return 0, false, err
		}
		noticed = true
	}
	if p.retry {
		return 0, noticed, nil
	}
	if p.text != nil {
		written, err = c.add(p.text, p.at, p.stream)
		return written, noticed, err
	}
	if c.inLine { // start each incarnation on a new line
		if _, err := c.add([]byte{'\n'}, p.at, Merged); err != nil {
			return 0, noticed, err
		}
	}
	c.index = p.index
	c.markBegin(p.begin)
	return 0, noticed, nil
}

// appendSplit appends a piece in two parts, so that the log can rotate between them.
func (c *Writer) appendSplit(p piece, at int, lost int64, why error) (written int, noticed bool, err error) {
	written, noticed, err = c.append(piece{at: p.at, text: p.text[:at], stream: p.stream}, lost, why)
	if err != nil {
		return written, noticed, err
	}
	more, _, err := c.append(piece{at: p.at, text: p.text[at:], stream: p.stream}, 0, nil)
	return written + more, noticed, err
}

// checkFile detects that the file was removed, renamed or truncated, for example by logrotate.
func (c *Writer) checkFile() {
	if c.file == nil {
		return
	}
	switch now, err := os.Stat(c.path); {
	case errors.Is(err, os.ErrNotExist), err == nil && !os.SameFile(now, c.opened):
		c.close()
		c.inLine = false
	case err == nil && now.Size() != c.length:
		c.length, c.inLine = now.Size(), c.inLine && now.Size() > 0
		if !c.fresh.IsZero() {
			c.markBegin(c.fresh)
		}
	}
}

// add appends to the file. The timestamp is written first because followers read immediately.
func (c *Writer) add(text []byte, at time.Time, stream Stream) (int, error) {
	if stream != Merged || !c.inLine || bytes.IndexByte(text[:len(text)-1], '\n') >= 0 {
		c.noteTime(len(text), at, stream)
	}
	n, err := c.file.Write(text)
	c.length += int64(n)
	if n > 0 {
		c.fresh = sup.Incarnation{}
		c.inLine = text[n-1] != '\n'
	}
	if err != nil {
		c.close() // reopen on the next write; the file or disk may have been replaced
	}
	return n, err
}

// noteTime records when lines were written. On failure they have no timestamp.
func (c *Writer) noteTime(length int, at time.Time, stream Stream) {
	if c.times == nil {
		c.times = c.openTimes()
	}
	if c.times != nil && c.times.add(c.length, length, at, stream) != nil {
		c.times.Close()
		c.times = nil
	}
}

// openTimes opens or creates the timestamps of the current file. It returns nil on failure.
func (c *Writer) openTimes() *lineTimes {
	id, err := cursorOf(c.file)
	if err != nil {
		return nil
	}
	times, _ := c.logs.timesFor(c.path, id)
	return times
}

func (c *Writer) markBegin(inc sup.Incarnation) {
	at, err := cursorOf(c.file)
	if err != nil {
		return // readers of this incarnation start at the end of the log
	}
	at.Offset, c.fresh = c.length, inc
	c.logs.note(c.path, begin{inc: inc, at: at})
	if err := addToIndex(c.path, begin{inc: inc, at: at}, c.index); err != nil {
		c.logs.logger.Warn("cannot index command log", "log", c.path, "error", err)
	}
}

func (c *Writer) openFile() error {
	if err := c.logs.check(c.path); err != nil {
		return err
	}
	file, err := makeLog(c.path)
	if errors.Is(err, os.ErrNotExist) {
		file, err = makeLog(c.path) // retention just removed the empty directory
	}
	if err != nil {
		return err
	}
	info, err := file.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = fmt.Errorf("%s is not a regular file", c.path)
	}
	if err == nil && info.Size() > 0 {
		var last [1]byte
		_, err = file.ReadAt(last[:], info.Size()-1)
		c.inLine = last[0] != '\n'
	}
	if err != nil {
		file.Close()
		return err
	}
	c.file, c.opened, c.length = file, info, info.Size()
	if times := c.openTimes(); times != nil { // retention recognizes the log by them, even if it stays empty
		times.Close()
	}
	if !c.fresh.IsZero() {
		c.markBegin(c.fresh)
	}
	return nil
}

func makeLog(path string) (*os.File, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
		return nil, err
	}
	return os.OpenFile(path, os.O_RDWR|os.O_APPEND|os.O_CREATE, 0o640)
}

// rotate starts a new log file.
func (c *Writer) rotate() error {
	c.close()
	if err := c.logs.shift(c.path); err != nil {
		return err
	}
	return c.openFile()
}

// shift renames CHILD.log to CHILD.log.1, and so on, discarding the oldest file.
func (l *Logs) shift(path string) error {
	if l.config.MaxFiles == 1 {
		if err := os.Remove(path); err != nil && !os.IsNotExist(err) {
			return err
		}
	}
	for n := l.config.MaxFiles; os.Remove(rotated(path, n)) == nil; n++ { // max_files may have been lowered
	}
	for n := l.config.MaxFiles - 1; n > 0; n-- {
		if err := os.Rename(rotated(path, n-1), rotated(path, n)); err != nil && !os.IsNotExist(err) {
			return err
		}
	}
	return nil
}

// rotated returns the path of a log's nth rotated file. File 0 is the current one.
func rotated(path string, n int) string {
	if n == 0 {
		return path
	}
	return path + "." + strconv.Itoa(n)
}

func (c *Writer) close() {
	if c.file != nil {
		c.file.Close()
		c.file = nil
	}
	if c.times != nil {
		c.times.Close()
		c.times = nil
	}
}

// Release drops a reference. The last one closes the log once its queue is written.
func (c *Writer) Release() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.released, c.final = time.Now(), len(c.queue)
	c.logs.mu.Lock()
	c.users--
	c.logs.mu.Unlock()
	c.closeIfUnused()
}

// awaitFinalOutput waits until the output from before the last Release is written. An exit is reported
// without waiting for the disk, and a reader that knows of the exit stops at the end of the file. Release
// precedes that report only if the command has exited on its own.
func (c *Writer) awaitFinalOutput(ctx context.Context) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ctx, cancel := context.WithDeadline(ctx, c.released.Add(finalOutputWait))
	defer cancel()
	for c.final > 0 && !c.stalled && ctx.Err() == nil {
		progress := c.progress
		c.mu.Unlock()
		select {
		case <-progress:
		case <-ctx.Done():
		}
		c.mu.Lock()
	}
}
