package logstore

import (
	"io"
	"sort"
)

// Stream says where a command has written a part of its output. The spans of the timestamp file record it.
type Stream uint8

// The values of Stream.
const (
	Merged Stream = iota // stdout and stderr share one pipe, or the record is missing
	Stdout
	Stderr
)

// Stream returns a writer whose output is recorded as that of one stream.
func (c *Writer) Stream(s Stream) io.Writer { return streamWriter{c, s} }

type streamWriter struct {
	log    *Writer
	stream Stream
}

func (w streamWriter) Write(p []byte) (int, error) {
	w.log.putText(p, w.stream)
	return len(p), nil
}

// noteStreams records which of the length bytes at an offset are from stderr. They are about to be added to p.Data.
func (p *LogPage) noteStreams(t *lineTimes, offset int64, length int) {
	if len(p.Data) == 0 {
		p.Split = true
	}
	for done := 0; done < length && p.Split; {
		s := t.spanAt(offset + int64(done))
		if s.stream == Merged {
			p.Split, p.Stderr = false, nil
			return
		}
		start := len(p.Data) + done
		done = min(length, int(s.from+int64(s.length)-offset))
		switch last := len(p.Stderr) - 1; {
		case s.stream != Stderr:
		case last >= 0 && p.Stderr[last][1] == start:
			p.Stderr[last][1] = len(p.Data) + done
		default:
			p.Stderr = append(p.Stderr, [2]int{start, len(p.Data) + done})
		}
	}
}

// spanAt returns the span that has the byte at an offset, or a zero one.
func (t *lineTimes) spanAt(offset int64) span {
	if t == nil || !t.load(offset) {
		return span{}
	}
	i := sort.Search(len(t.known), func(i int) bool { return t.known[i].from > offset }) - 1
	if i < 0 || offset >= t.known[i].from+int64(t.known[i].length) {
		return span{}
	}
	return t.known[i]
}
