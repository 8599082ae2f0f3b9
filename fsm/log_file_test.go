package fsm

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"strings"
	"time"
)

// readLogs reads a file of logs, which is compressed if its name ends in .gz. Each log is a count followed
// by length-prefixed entries, using uvarints.
func readLogs(t tb, path string) (logs [][][]byte) {
	check := func(err error) {
		if err != nil {
			t.Fatalf("read %s: %v", path, err)
		}
	}
	data, err := os.ReadFile(path)
	check(err)
	if strings.HasSuffix(path, ".gz") {
		z, err := gzip.NewReader(bytes.NewReader(data))
		check(err)
		data, err = io.ReadAll(z)
		check(err)
	}
	for in := bytes.NewReader(data); in.Len() > 0; {
		count, err := binary.ReadUvarint(in)
		check(err)
		log := make([][]byte, count)
		for i := range log {
			size, err := binary.ReadUvarint(in)
			check(err)
			log[i] = make([]byte, size)
			_, err = io.ReadFull(in, log[i])
			check(err)
		}
		logs = append(logs, log)
	}
	if len(logs) == 0 {
		t.Fatalf("%s is empty", path)
	}
	return logs
}

// writeLogs writes a compressed file for readLogs.
func writeLogs(t tb, path string, logs ...[][]byte) {
	var data []byte
	for _, log := range logs {
		data = binary.AppendUvarint(data, uint64(len(log)))
		for _, entry := range log {
			data = binary.AppendUvarint(data, uint64(len(entry)))
			data = append(data, entry...)
		}
	}
	var compressed bytes.Buffer
	z, _ := gzip.NewWriterLevel(&compressed, gzip.BestCompression)
	if _, err := z.Write(data); err != nil {
		t.Fatal(err)
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, compressed.Bytes(), 0o644); err != nil {
		t.Fatal(err)
	}
}

func mustDecode(t tb, b []byte) Entry {
	t.Helper()
	e, err := Decode(b)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

// formatLog prints the commands of a log's first entries, each with its index and time.
func formatLog(log [][]byte) string {
	const maxEntries = 300
	var out strings.Builder
	for i, b := range log[:min(len(log), maxEntries)] {
		e, _ := Decode(b)
		for _, c := range e.Commands {
			c.Request = nil
			fmt.Fprintf(&out, "%d %s %s\n", i+1, time.Duration(e.Clock-testClock), compact(c))
		}
	}
	return out.String()
}
