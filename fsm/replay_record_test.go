//go:build integration

package fsm

// This file is also compiled into the last release, so that both versions observe a log in the same way.
// It must keep its name, and use only API that the release has.

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/gob"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"iter"
	"math"

	"github.com/fxamacker/cbor/v2"

	"github.com/supnode/supnode/internal/format/fastcbor"
)

// A recording is a log together with what one version of the code has made of it.
type recording struct {
	Name    string
	Entries [][]byte
	Stride  int      // the state is observed after every Stride entries, and after the last one
	Sums    []uint32 // see checksums

	Describe     bool       // asks the release for Descriptions
	Descriptions [][]string // see describe
}

// readRecordings decodes a stream of recordings.
func readRecordings(from io.Reader) ([]*recording, error) {
	var all []*recording
	for decoder := gob.NewDecoder(from); ; {
		r := new(recording)
		switch err := decoder.Decode(r); {
		case errors.Is(err, io.EOF):
			return all, nil
		case err != nil:
			return nil, err
		}
		all = append(all, r)
	}
}

// states applies the log as a server does, and yields after each entry.
func (r *recording) states() iter.Seq2[*State, Applied] {
	return func(yield func(*State, Applied) bool) {
		s := Options{ShareSpecs: true}.New()
		for i, b := range r.Entries {
			if !yield(s, s.Apply(uint64(i+1), orPanic(Decode(b)))) {
				return
			}
		}
	}
}

// checksums yields the state after each entry and a checksum of Apply's results. Where Stride says so, the
// checksum also covers the snapshot, which costs much more than an entry.
func (r *recording) checksums() iter.Seq2[*State, uint32] {
	return func(yield func(*State, uint32) bool) {
		sum := crc32.NewIEEE()
		buffered := bufio.NewWriterSize(sum, 1<<16) // WriteTo adopts and flushes it, instead of allocating its own
		var results []byte
		for s, applied := range r.states() {
			results = orPanic(fastcbor.Append(results[:0], observeResults(applied)))
			sum.Reset()
			sum.Write(results)
			if n := int(applied.Index); n%r.Stride == 0 || n == len(r.Entries) {
				orPanic(s.Capture().WriteTo(buffered))
			}
			if !yield(s, sum.Sum32()) {
				return
			}
		}
	}
}

// observedResults holds the compared parts of Applied, so that Applied itself can gain fields.
type observedResults struct {
	Statuses        []int      `cbor:"1,keyasint"`
	Outcomes        []*Outcome `cbor:"2,keyasint"`
	Completed       []string   `cbor:"3,keyasint"`
	Changed         []string   `cbor:"4,keyasint"`
	LastEvent       uint64     `cbor:"5,keyasint"`
	Refusals        []string   `cbor:"6,keyasint"` // the codes; only an Outcome stores the wording
	Sessions        []string   `cbor:"7,keyasint"`
	Recipients      []string   `cbor:"8,keyasint"`
	AwaitsHeartbeat bool       `cbor:"9,keyasint"`
}

func observeResults(a Applied) *observedResults {
	o := &observedResults{LastEvent: a.LastEvent, AwaitsHeartbeat: a.AwaitsHeartbeat}
	for _, r := range a.Results {
		o.Statuses = append(o.Statuses, int(r.Status))
		o.Outcomes = append(o.Outcomes, r.Outcome)
		o.Sessions = append(o.Sessions, fmt.Sprint(r.Session, r.Nonce, r.CannotResume))
		if r.Problem != nil {
			o.Refusals = append(o.Refusals, string(r.Problem.Code))
		}
	}
	for _, k := range a.Recipients {
		o.Recipients = append(o.Recipients, k.String())
	}
	for _, c := range a.Completed {
		o.Completed = append(o.Completed, c.Key)
		o.Outcomes = append(o.Outcomes, c.Outcome)
	}
	for _, k := range a.Changed {
		o.Changed = append(o.Changed, k.String())
	}
	for _, n := range a.Nodes {
		o.Changed = append(o.Changed, string(n))
	}
	return o
}

// describe returns lines of text for each entry: its results, its events and the frames of the snapshot.
func (r *recording) describe() (descriptions [][]string) {
	var lastEvent uint64
	for s, applied := range r.states() {
		results := orPanic(fastcbor.Append(nil, observeResults(applied)))
		lines := []string{"observedResults " + orPanic(cbor.Diagnose(results))}
		events, _, _ := s.Events(lastEvent, math.MaxInt)
		for _, e := range events {
			lines = append(lines, fmt.Sprintf("event %s", orPanic(json.Marshal(e))))
		}
		lastEvent = applied.LastEvent
		descriptions = append(descriptions, append(lines, describeFrames(s)...))
	}
	return descriptions
}

func describeFrames(s *State) (lines []string) {
	const header, eventsFrame = len("SUPNSNAP") + 1, 6
	var b bytes.Buffer
	orPanic(s.Capture().WriteTo(&b))
	for b.Next(header); b.Len() > 0; {
		kind := orPanic(b.ReadByte())
		body := b.Next(int(orPanic(binary.ReadUvarint(&b))))
		if kind != eventsFrame {
			lines = append(lines, fmt.Sprintf("frameKind %d %s", kind, orPanic(cbor.Diagnose(body))))
		}
	}
	return lines
}

func orPanic[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
