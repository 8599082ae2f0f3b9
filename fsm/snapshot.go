package fsm

import (
	"bufio"
	"crypto/sha256"
	"encoding/binary"
	"hash"
	"hash/crc32"
	"io"
	"iter"
	"slices"

	"github.com/supnode/supnode/fsm/internal/ordered"
	"github.com/supnode/supnode/internal/format/fastcbor"
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// A snapshot is a magic word, the version of its state, then frames: a kind, the length of the body as a uvarint, the body
// in core-deterministic CBOR. The last frame ends it with the CRC-32C of all bytes before it. Equal states have equal bytes.
const snapshotMagic = "SUPNSNAP"

// frameKind says what a frame of a snapshot holds.
type frameKind byte

// The kinds of frames, in the order in which they come; children follow their supervisor.
const (
	frameHead       frameKind = 1
	frameNode       frameKind = 2
	frameSupervisor frameKind = 3
	frameChild      frameKind = 4
	frameRequest    frameKind = 5
	frameEvents     frameKind = 6
	frameEnd        frameKind = 7
	frameStaged     frameKind = 8 // before frameEvents; since version 2

	// A tree and its contents, before frameEvents; since version 3.
	frameTree     frameKind = 80
	frameRetained frameKind = 81
	frameDetached frameKind = 82
	frameShelved  frameKind = 83
	frameRemoved  frameKind = 84 // since version 8

	frameSecret frameKind = 210 // before frameEvents; since version 4

	// Durable messages, before frameEvents; since version 6.
	frameRecipient frameKind = 240
	frameMessage   frameKind = 241
)

// snapshotHeader holds the parts of a state that are not records.
type snapshotHeader struct {
	Index    uint64       `cbor:"1,keyasint"`
	Clock    int64        `cbor:"2,keyasint"`
	Wall     int64        `cbor:"3,keyasint"`
	Cluster  string       `cbor:"4,keyasint"`
	Gen      uint64       `cbor:"5,keyasint"`
	Session  uint64       `cbor:"6,keyasint"`
	Ticket   uint64       `cbor:"7,keyasint"`
	Term     uint64       `cbor:"8,keyasint"`
	Leader   sup.NodeName `cbor:"9,keyasint"`
	Settings Settings     `cbor:"10,keyasint"`
	Retiring int64        `cbor:"11,keyasint"`
	Held     bool         `cbor:"12,keyasint"`
	Once     []sup.Name   `cbor:"13,keyasint"`
	Newest   uint64       `cbor:"14,keyasint"` // id of the newest event
	Forgot   []forgotten  `cbor:"20,keyasint,omitempty"`
	Version  int          `cbor:"21,keyasint,omitempty" since:"2"`
	Revoked  []Revoked    `cbor:"22,keyasint,omitempty" since:"2"`
	Servers  []Server     `cbor:"23,keyasint,omitempty" since:"2"`
	Former   []Former     `cbor:"24,keyasint,omitempty" since:"2"`
	Names    []Named      `cbor:"25,keyasint,omitempty" since:"2"`
	HeldAt   int64        `cbor:"26,keyasint,omitempty" since:"2"`
	Orphans  []Orphan     `cbor:"120,keyasint,omitempty" since:"3"`
	Bundles  []*Bundle    `cbor:"200,keyasint,omitempty" since:"4"`
	Volumes  []*Volume    `cbor:"560,keyasint,omitempty" since:"5"`

	Tokens       *TokenList      `cbor:"700,keyasint,omitempty" since:"6"`
	AdoptsTokens bool            `cbor:"701,keyasint,omitempty" since:"6"`
	FailedStarts []failedStart   `cbor:"730,keyasint,omitempty" since:"6"`
	Backups      []*BackupRecord `cbor:"680,keyasint,omitempty" since:"6"`
}

// Image is an immutable point-in-time copy of a State.
type Image struct {
	head        snapshotHeader
	nodes       []*Node
	supervisors []imageSupervisor
	requests    []*request
	staged      []*staged
	secrets     []*Secret
	recipients  []*recipient
	messages    []*Message
	trees       []treeImage
	events      []chunk
}

type imageSupervisor struct {
	record   *Supervisor
	children []*Child
}

// specs yields the selected specs of all supervisors and trees. Staged manifests are not included; they
// are checked when their request commits.
func (m *Image) specs(scope specScope) iter.Seq[heldSpec] {
	return func(yield func(heldSpec) bool) {
		w := specWalk{scope: scope, yield: yield}
		for _, sv := range m.supervisors {
			w.supervisor(sv.record, slices.Values(sv.children))
		}
		for _, t := range m.trees {
			w.tree(&t.header, t.retained, slices.Values(t.detached), slices.Values(t.shelved), slices.Values(t.removed))
		}
	}
}

// Capture returns an immutable image of the state. It copies only pointers, so it is fast enough to
// run between entries. WriteTo can then run concurrently with Apply.
func (s *State) Capture() *Image {
	m := &Image{
		head: snapshotHeader{
			Index: s.index, Clock: s.clock, Wall: s.wall, Cluster: s.cluster, Gen: s.gen, Session: s.session, Ticket: s.ticket,
			Term: s.term, Leader: s.leader, Settings: s.settings, Retiring: s.retiring, Held: s.onHold, Once: s.once,
			Newest: s.history.newest, Forgot: s.forgot, Revoked: s.revoked, Servers: s.servers, Former: s.former, Names: s.allNames(),
			HeldAt: s.holdSince, Orphans: s.Orphans(""), Bundles: s.bundles, Volumes: s.volumes,
			Tokens: s.tokens, AdoptsTokens: s.adoptsTokens,
			Backups: s.backups, FailedStarts: s.failedStarts,
		},
		nodes:       make([]*Node, 0, len(s.members)),
		supervisors: make([]imageSupervisor, 0, s.supervisors.Len()),
		events:      slices.Clone(s.history.chunks),
	}
	if s.has(feature.VersionedCluster) {
		m.head.Version = s.version
	}
	for _, n := range s.members {
		m.nodes = append(m.nodes, n.node)
	}
	for sv := range s.supervisors.All() {
		m.supervisors = append(m.supervisors, imageSupervisor{sv.record, ordered.Copy(&sv.children)})
	}
	m.requests = slices.Concat(ordered.Copy(&s.requests.pending), ordered.Copy(&s.requests.delivering),
		ordered.Copy(&s.requests.own), ordered.Copy(&s.requests.client))
	m.staged = ordered.Copy(&s.staged)
	m.secrets = ordered.Copy(&s.secrets)
	m.recipients, m.messages = s.messages.capture()
	for t := range s.trees.All() {
		m.trees = append(m.trees, t.capture())
	}
	return m
}

// WriteTo writes the snapshot; it implements io.WriterTo.
func (m *Image) WriteTo(w io.Writer) (int64, error) {
	f := &frameWriter{w: bufio.NewWriterSize(w, 1<<16), sum: crc32.New(castagnoli)}
	f.raw([]byte(snapshotMagic))
	f.raw([]byte{byte(max(m.head.Version, 1))})
	f.frame(frameHead, &m.head)
	for _, n := range m.nodes {
		f.frame(frameNode, n)
	}
	for _, x := range m.supervisors {
		f.frame(frameSupervisor, x.record)
		f.children(x.children, feature.Compression.In(m.head.Version))
	}
	writeFrames(f, frameRequest, m.requests)
	writeFrames(f, frameStaged, m.staged)
	for i := range m.trees {
		m.trees[i].write(f)
	}
	writeFrames(f, frameSecret, m.secrets)
	writeFrames(f, frameRecipient, m.recipients)
	writeFrames(f, frameMessage, m.messages)
	for i := range m.events {
		f.frame(frameEvents, &m.events[i])
	}
	f.frame(frameEnd, f.sum.Sum32())
	if f.err == nil {
		f.err = f.w.Flush()
	}
	return f.n, f.err
}

func writeFrames[R any](f *frameWriter, kind frameKind, records []*R) {
	for _, r := range records {
		f.frame(kind, r)
	}
}

// children writes the children of a supervisor. If compress is set, it omits each spec that equals the
// previous one except for its ID.
func (f *frameWriter) children(records []*Child, compress bool) {
	var specs specComparer
	var renamed sup.ChildSpec
	repeats := func(previous, c *Child) bool {
		if previous.Spec == c.Spec {
			return true
		}
		renamed = *previous.Spec
		renamed.ID = c.Key.Child
		return specs.equal(&renamed, c.ownSpec())
	}
	var record Child
	for i, c := range records {
		record = *c
		if compress && i > 0 && repeats(records[i-1], c) {
			record.Spec = nil
		} else {
			record.Spec = c.ownSpec()
		}
		f.frame(frameChild, &record)
	}
}

// frameWriter writes frames and sums what it wrote. After an error it does nothing.
type frameWriter struct {
	w         *bufio.Writer
	sum       hash.Hash32
	head, buf []byte
	n         int64
	err       error
}

func (f *frameWriter) raw(b []byte) {
	if f.err != nil {
		return
	}
	var k int
	k, f.err = f.w.Write(b)
	f.n += int64(k)
	f.sum.Write(b)
}

func (f *frameWriter) frame(kind frameKind, v any) {
	if f.err != nil {
		return
	}
	f.buf, f.err = fastcbor.Append(f.buf[:0], v)
	if f.err != nil {
		return
	}
	f.head = binary.AppendUvarint(append(f.head[:0], byte(kind)), uint64(len(f.buf)))
	f.raw(f.head)
	f.raw(f.buf)
}

// Digest returns a hash that is equal on replicas that have applied the same entries. Of the event
// history, which is large and decides nothing, it covers only the newest ID.
func (m *Image) Digest() uint64 { return m.PacedDigest(func() {}) }

// PacedDigest is like Digest, but calls pause between parts of the state.
func (m *Image) PacedDigest(pause func()) uint64 {
	withoutEvents := *m
	withoutEvents.events = nil
	sum := sha256.New()
	_, _ = withoutEvents.WriteTo(pausingWriter{sum, pause}) // an encoding error would be the same on every replica
	return binary.BigEndian.Uint64(sum.Sum(nil))
}

type pausingWriter struct {
	w     io.Writer
	pause func()
}

func (p pausingWriter) Write(b []byte) (int, error) {
	p.pause()
	return p.w.Write(b)
}

// treeImage is a tree in a snapshot. Each child and checkpoint has its own frame, which bounds the
// size of frames.
type treeImage struct {
	header                     treeHeader
	retained                   []*Child
	detached, shelved, removed []*detachedCheckpoint
}

func (t *treeImage) write(f *frameWriter) {
	f.frame(frameTree, &t.header)
	writeFrames(f, frameRetained, t.retained)
	writeFrames(f, frameDetached, t.detached)
	writeFrames(f, frameShelved, t.shelved)
	writeFrames(f, frameRemoved, t.removed)
}

func (t *tree) capture() treeImage {
	return treeImage{t.treeHeader, t.retained, ordered.Copy(&t.detached.Map), ordered.Copy(&t.shelved.Map),
		slices.Collect(t.removed.keys())}
}
