package fsm

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"testing"

	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/internal/format/fastcbor"
	sup "github.com/supnode/supnode/supervisor"
)

// busyWorld returns a world with every kind of data that a snapshot or an entry can hold.
func busyWorld(t tb) *world {
	w := newWorld(t)
	w.register("n1")
	w.register("n2")
	db := child("db", sup.Permanent)
	db.Supervisor = &sup.Spec{Children: []sup.ChildSpec{child("d1", sup.Permanent)}}
	db.Behavior, db.Names = "", nil
	one := child("w1", sup.Transient)
	one.Names = []string{"first"}
	w.ask(Command{StartSupervisor: &StartSupervisor{Spec: spec("pool", one, child("w2", sup.Temporary), db)}})
	w.settle()
	k := key("pool", "w1")
	w.apply(Command{Checkpoint: &Checkpoint{Key: k, Inc: w.s.Child(k).Inc, Seq: 1, State: []byte("7")}})
	w.report(k, ReportEnded, sup.ExitError, "exit status 1")
	return w
}

// FuzzDecode feeds the entry decoder arbitrary input with a valid checksum.
func FuzzDecode(f *testing.F) {
	for _, b := range busyWorld(f).log {
		f.Add(b[1], b[entryHeader:])
	}
	compressed := mustEncode(f, bulkEntry(100), format.Version)
	f.Add(compressed[1], compressed[entryHeader:])
	f.Fuzz(func(t *testing.T, version byte, body []byte) {
		b := make([]byte, entryHeader, entryHeader+len(body))
		b[0], b[1] = entryMagic, version
		b = append(b, body...)
		binary.BigEndian.PutUint32(b[2:], envelopeSum(b))
		e, err := Decode(b)
		if err != nil {
			return
		}
		again, err := Encode(e, format.Version)
		if err != nil {
			t.Fatalf("cannot encode the decoded entry: %v", err)
		}
		if _, err := Decode(again); err != nil {
			t.Fatalf("cannot decode the re-encoded entry: %v", err)
		}
	})
}

// FuzzRestore does the same for snapshots. Any state that is accepted must be valid.
func FuzzRestore(f *testing.F) {
	b := snapshot(f, busyWorld(f).s)
	f.Add(b[:len(b)-endSize])
	f.Fuzz(func(t *testing.T, b []byte) {
		sum, err := fastcbor.Append(nil, crc32.Checksum(b, castagnoli))
		if err != nil {
			t.Fatal(err)
		}
		b = append(binary.AppendUvarint(append(bytes.Clone(b), byte(frameEnd)), uint64(len(sum))), sum...)
		s, err := serverOptions.Restore(bytes.NewReader(b))
		if err != nil {
			return
		}
		if err := s.Check(); err != nil {
			t.Fatalf("Restore accepted an inconsistent state: %v", err)
		}
		if _, err := serverOptions.Restore(bytes.NewReader(snapshot(t, s))); err != nil {
			t.Fatalf("cannot save the restored state: %v", err)
		}
	})
}

// endSize is the size of a snapshot's last frame: kind, length and 32-bit checksum.
const endSize = 1 + 1 + 5
