package fsm

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"testing"

	"github.com/supnode/supnode/format"
	"github.com/supnode/supnode/internal/fastcbor"
	sup "github.com/supnode/supnode/supervisor"
)

// busyWorld has some of all that a snapshot or an entry can hold.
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

// FuzzDecode gives the reader of log entries what has the right checksum all the same.
func FuzzDecode(f *testing.F) {
	for _, b := range busyWorld(f).log {
		f.Add(b[entryHeader:])
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		b := make([]byte, entryHeader, entryHeader+len(body))
		b[0], b[1] = entryMagic, format.Version
		b = append(b, body...)
		binary.BigEndian.PutUint32(b[2:], envelopeSum(b))
		e, err := Decode(b)
		if err != nil {
			return
		}
		again, err := Encode(e, format.Version)
		if err != nil {
			t.Fatalf("what was read cannot be written: %v", err)
		}
		if _, err := Decode(again); err != nil {
			t.Fatalf("what was written cannot be read: %v", err)
		}
	})
}

// FuzzRestore does so with the reader of snapshots: a state that it takes is sound.
func FuzzRestore(f *testing.F) {
	b := snapshot(f, busyWorld(f).s)
	f.Add(b[:len(b)-endSize])
	f.Fuzz(func(t *testing.T, b []byte) {
		sum, err := fastcbor.Append(nil, crc32.Checksum(b, castagnoli))
		if err != nil {
			t.Fatal(err)
		}
		b = append(binary.AppendUvarint(append(bytes.Clone(b), byte(frameEnd)), uint64(len(sum))), sum...)
		s, err := Restore(bytes.NewReader(b))
		if err != nil {
			return
		}
		if _, err := Restore(bytes.NewReader(snapshot(t, s))); err != nil {
			t.Fatalf("what was restored cannot be saved: %v", err)
		}
	})
}

// endSize is that of a snapshot's last frame: its kind, its length, and a sum of 32 bits.
const endSize = 1 + 1 + 5
