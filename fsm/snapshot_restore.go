package fsm

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"slices"

	"github.com/supnode/supnode/fsm/internal/ordered"
	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

const gzipMagic = "\x1f\x8b"

// compressedError matches ErrCorrupt, but does not tell the user that an intact backup is corrupt.
type compressedError struct{}

func (compressedError) Error() string { return "the file is compressed with gzip; decompress it first" }
func (compressedError) Unwrap() error { return ErrCorrupt }

// Restore reads the state that a snapshot holds. The error is ErrCorrupt, errUnknownVersion or the reader's.
// It uses one core, because a running server calls it to verify each of its snapshots.
func Restore(r io.Reader) (*State, error) { return Options{}.Restore(r) }

// Restore is like the function [Restore].
func (o Options) Restore(r io.Reader) (*State, error) { return restore(r, restoreOptions{Options: o}) }

// VerifySnapshot checks a snapshot as Restore does, and returns its index. It holds only the newest events
// in memory, because the event history can be most of a snapshot.
func (o Options) VerifySnapshot(r io.Reader) (index uint64, err error) {
	s, err := restore(r, restoreOptions{Options: o, dropsEvents: true})
	if err != nil {
		return 0, err
	}
	return s.index, nil
}

type restoreOptions struct {
	Options
	lenient  bool // accept records that violate invariants
	decoders int  // goroutines that decode ahead of the caller

	dropsEvents bool // keep only the last chunk of the history
}

// maxDecoders is enough to keep the goroutine that builds the state busy.
const maxDecoders = 4

func restore(r io.Reader, o restoreOptions) (_ *State, err error) {
	defer recoverAsCorrupt(&err)
	f := &frameReader{r: bufio.NewReaderSize(r, 1<<16), sum: crc32.New(castagnoli)}
	magic := make([]byte, len(snapshotMagic)+1)
	if err := f.read(magic); err != nil {
		return nil, err
	}
	if string(magic[:len(gzipMagic)]) == gzipMagic {
		return nil, compressedError{}
	}
	if string(magic[:len(snapshotMagic)]) != snapshotMagic {
		return nil, fmt.Errorf("not a supnode snapshot: %w", ErrCorrupt)
	}
	if v := magic[len(snapshotMagic)]; v == 0 || v > format.Version {
		return nil,
			fmt.Errorf(
				"snapshot requires cluster version %d, but this supnode supports at most %d: run the version that wrote it or a later one: %w",
				v, format.Version, errUnknownVersion)
	}
	s := o.New()
	b := builder{tx: s.begin()}
	for frame := range f.frames(o.decoders) {
		if frame.err != nil {
			return nil, frame.err
		}
		if frame.kind != frameChild {
			if err := b.addChildren(); err != nil {
				return nil, err
			}
		}
		if err := b.add(frame); err != nil {
			return nil, fmt.Errorf("snapshot: %w (%w)", ErrCorrupt, err)
		}
		if o.dropsEvents {
			s.history.dropSoundChunk()
		}
	}
	if _, err := f.r.ReadByte(); err != io.EOF {
		return nil, fmt.Errorf("snapshot has trailing data: %w", ErrCorrupt)
	}
	if err := b.index(); o.lenient { // a salvage needs only the records, so it ignores errors in the indexes
		return s, nil
	} else if err != nil {
		return nil, err
	}
	if err := s.checkRestored(); err != nil {
		return nil, fmt.Errorf("snapshot: %w (%w); `supnode raft recover --salvage` can rebuild it", ErrCorrupt, err)
	}
	return s, nil
}

// builder rebuilds a state from the frames of a snapshot.
type builder struct {
	tx        *txn
	sv        *supervisor
	children  []*Child // children of sv that have been read but not added
	seatCount int      // children that have a Seat
}

func (b *builder) add(frame decodedFrame) error {
	tx, kind, body := b.tx, frame.kind, frame.body
	switch kind {
	case frameHead:
		var h snapshotHeader
		if err := decMode.Unmarshal(body, &h); err != nil {
			return err
		}
		tx.index, tx.clock, tx.wall, tx.cluster, tx.gen, tx.session = h.Index, h.Clock, h.Wall, h.Cluster, h.Gen, h.Session
		tx.ticket, tx.term, tx.leader, tx.settings, tx.retiring = h.Ticket, h.Term, h.Leader, h.Settings, h.Retiring
		tx.onHold, tx.holdSince, tx.once, tx.history.newest, tx.forgot = h.Held, h.HeldAt, h.Once, h.Newest, h.Forgot
		tx.version, tx.revoked, tx.servers, tx.former = max(h.Version, 1), h.Revoked, h.Servers, h.Former
		tx.bundles, tx.volumes = h.Bundles, h.Volumes
		tx.tokens, tx.adoptsTokens = h.Tokens, h.AdoptsTokens
		tx.backups, tx.failedStarts = h.Backups, h.FailedStarts
		for _, o := range h.Orphans {
			tx.orphans.add(o)
		}
		for _, n := range h.Names {
			tx.names.Assign(n.Name, n.Key)
		}
	case frameNode:
		n := new(Node)
		if err := decMode.Unmarshal(body, n); err != nil {
			return err
		}
		tx.insertMember(len(tx.members), &member{node: n})
	case frameSupervisor:
		rec := new(Supervisor)
		if err := decMode.Unmarshal(body, rec); err != nil {
			return err
		}
		if rec.Spec == nil || tx.supervisors.Get(rec.Name) != nil {
			return fmt.Errorf("supervisor %q has no spec or is duplicated", rec.Name)
		}
		b.sv = newSupervisor(rec)
		ordered.Add(&tx.supervisors, b.sv)
	case frameChild:
		return b.queueChild(frame.child)
	case frameRequest:
		r := new(request)
		if err := decMode.Unmarshal(body, r); err != nil {
			return err
		}
		if tx.requests.get(r.Key) != nil {
			return fmt.Errorf("request %q is duplicated", r.Key)
		}
		if r.Outcome == nil {
			tx.requests.begin(r)
		} else {
			tx.requests.keep(r)
		}
	case frameStaged:
		g := new(staged)
		if err := decMode.Unmarshal(body, g); err != nil {
			return err
		}
		if tx.staged.Get(g.Key) != nil {
			return fmt.Errorf("request %q is staged twice", g.Key)
		}
		ordered.Add(&tx.staged, g)
	case frameTree, frameRetained, frameDetached, frameShelved, frameRemoved:
		return b.addToTree(kind, body)
	case frameSecret:
		secret := new(Secret)
		if err := decMode.Unmarshal(body, secret); err != nil {
			return err
		}
		tx.storeSecret(secret)
	case frameRecipient:
		var r recipient
		if err := decMode.Unmarshal(body, &r); err != nil {
			return err
		}
		tx.messages.ensureInbox(r.Key).recipient = r
	case frameMessage:
		m := new(Message)
		if err := decMode.Unmarshal(body, m); err != nil {
			return err
		}
		tx.messages.add(m)
	case frameEvents:
		var c chunk
		if err := decMode.Unmarshal(body, &c); err != nil {
			return err
		}
		tx.history.chunks = append(tx.history.chunks, c)
		tx.history.size += int64(len(c.Data))
	case frameEnd:
	default:
		return fmt.Errorf("frame of unknown kind %d", kind)
	}
	return nil
}

// queueChild gives a child its spec, which frameWriter.children may have omitted, and leaves it for addChildren.
func (b *builder) queueChild(c *Child) error {
	n := len(b.children)
	switch {
	case b.sv == nil || c.Spec == nil && n == 0 || c.Key.Supervisor != b.sv.record.Name:
		return fmt.Errorf("child %s has no spec or belongs to another supervisor", c.Key)
	case c.Spec != nil:
		c.Spec = b.sv.storedSpec(c.Spec, b.tx.options)
	case isShared(b.children[n-1].Spec):
		c.Spec = b.children[n-1].Spec
	default:
		c.Spec = new(*b.children[n-1].Spec)
		c.Spec.ID = c.Key.Child
	}
	b.children = append(b.children, c)
	return nil
}

// addChildren adds a supervisor's children once all are read, so that its indexes never grow.
func (b *builder) addChildren() error {
	if len(b.children) == 0 {
		return nil
	}
	sv := b.sv
	ordered.Reserve(&sv.children, len(b.children))
	sv.replicas.reserve(b.children)
	for _, c := range b.children {
		if sv.children.Get(c.Key.Child) != nil {
			return fmt.Errorf("snapshot: child %s is duplicated: %w", c.Key, ErrCorrupt)
		}
		ordered.Add(&sv.children, c)
		sv.replicas.add(c)
		sv.kept += c.Kept.size()
		if c.Schedule != nil {
			sv.scheduled++
		}
		if c.Toward != "" {
			b.tx.pendingMoves++
		}
		if c.IsSupervisor() {
			sv.subs++
			if c.Phase != Unplaced {
				sv.occupy("", 1)
			}
			if c.Phase == Running {
				sv.active++
			}
		}
		if c.Due {
			sv.dues++
		}
		if c.Seat != 0 {
			b.seatCount++
		}
	}
	b.sv, b.children = nil, b.children[:0]
	return nil
}

// index rebuilds the derived indexes: slots awaiting placement, slots by node and stopped
// supervisors.
func (b *builder) index() error {
	tx := b.tx
	seats := make([]seat, 0, b.seatCount)
	for sv := range tx.supervisors.All() {
		for c := range sv.children.All() {
			if c.Seat != 0 {
				seats = append(seats, seat{c.Seat, c})
			}
		}
	}
	slices.SortFunc(seats, func(x, y seat) int { return cmp.Compare(x.no, y.no) })
	for i, seat := range seats {
		c := seat.child
		if i > 0 && seats[i-1].no == c.Seat {
			return fmt.Errorf("snapshot: two slots have seat %d: %w", c.Seat, ErrCorrupt)
		}
		m, sv := tx.member(c.Node), tx.supervisors.Get(c.Key.Supervisor)
		if c.Wants {
			tx.wanting.add(c)
			sv.wants++
			continue
		}
		if m == nil {
			return fmt.Errorf("snapshot: child %s is on unknown node %q: %w", c.Key, c.Node, ErrCorrupt)
		}
		m.indexOf(c).add(c)
		sv.occupy(c.Node, 1)
		if c.Phase == Running {
			sv.active++
			m.running.update(c, 1)
		}
	}
	for _, m := range tx.members {
		tx.lostSlots += m.lost.len()
	}
	for sv := range tx.supervisors.All() {
		tx.trackPacing(sv)
		if sv.record.hasUnaddedChildren() {
			tx.growing = append(tx.growing, sv)
		}
	}
	for t := range tx.trees.All() {
		tx.recount(t)
	}
	var stopped []*Supervisor
	for rec := range tx.Supervisors() {
		if rec.Status == sup.StatusStopped {
			stopped = append(stopped, rec)
		} else {
			tx.running++
		}
	}
	slices.SortFunc(stopped, func(x, y *Supervisor) int { return cmp.Compare(x.Stopped, y.Stopped) })
	for _, rec := range stopped {
		tx.stopped = append(tx.stopped, rec.Name)
	}
	return nil
}

// frameReader reads frames and sums what it read. A frame's body is valid until the next one is read.
type frameReader struct {
	r    *bufio.Reader
	sum  hash.Hash32
	body bytes.Buffer
}

func (f *frameReader) read(b []byte) error {
	if _, err := io.ReadFull(f.r, b); err != nil {
		return torn(err)
	}
	f.sum.Write(b)
	return nil
}

func (f *frameReader) frame() (frameKind, []byte, error) {
	kind, err := f.r.ReadByte()
	if err != nil {
		return 0, nil, torn(err)
	}
	n, err := binary.ReadUvarint(f.r)
	if err != nil {
		return 0, nil, torn(err)
	}
	if n > maxFrame {
		return 0, nil, fmt.Errorf("snapshot has a frame of %d bytes: %w", n, ErrCorrupt)
	}
	f.body.Reset()
	f.sum.Write(binary.AppendUvarint(append(f.body.AvailableBuffer(), kind), n))
	for rest := int(n); rest > 0; { // memory grows only with the data that is present
		part, err := f.r.Peek(min(rest, f.r.Size()))
		if err != nil {
			return 0, nil, torn(err)
		}
		f.body.Write(part)
		_, _ = f.r.Discard(len(part)) // the bytes are buffered
		rest -= len(part)
	}
	f.sum.Write(f.body.Bytes())
	return frameKind(kind), f.body.Bytes(), nil
}

// torn reports a truncated snapshot as ErrCorrupt.
func torn(err error) error {
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		return fmt.Errorf("snapshot is truncated: %w", ErrCorrupt)
	}
	return fmt.Errorf("read a snapshot: %w", err)
}

// addToTree restores a frame written by treeImage.write.
func (b *builder) addToTree(kind frameKind, body []byte) (err error) {
	switch t := ordered.Last(&b.tx.trees); kind {
	case frameTree:
		t = new(tree)
		if err = decMode.Unmarshal(body, &t.treeHeader); err == nil {
			ordered.Add(&b.tx.trees, t)
		}
	case frameRetained:
		c := new(Child)
		if err = decMode.Unmarshal(body, c); err == nil {
			t.retain(c)
		}
	case frameRemoved:
		d := new(detachedCheckpoint)
		if err = decMode.Unmarshal(body, d); err != nil {
			return err
		}
		if d.Record == nil && d.Kept == nil || d.Record != nil && d.Record.Spec == nil {
			return fmt.Errorf("retained key %s has no spec", d.Key)
		}
		t.removed.put(d)
	default:
		set, d := &t.detached, new(detachedCheckpoint)
		if kind == frameShelved {
			set = &t.shelved
		}
		if err = decMode.Unmarshal(body, d); err == nil {
			set.put(d)
		}
	}
	return err
}
