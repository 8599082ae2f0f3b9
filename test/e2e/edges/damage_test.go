//go:build integration

package edges

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

// serverWithHistory returns a stopped single server with some history.
func serverWithHistory(t *testing.T) singleServer {
	t.Helper()
	l := newSingleServer(t, "")
	p := start(t, l.file)
	p.Ready(l.admin)
	url := "http://" + l.admin + "/v1/supervisors"
	for i := range 20 {
		if a := ask(t, "POST", url, fmt.Sprintf(`{"name": "s%d", "children": [{"id": "w", "behavior": "exec", "args": [{"command": "/bin/sleep", "args": ["1000"], "env": {"A": %q}}]}]}`,
			i, strings.Repeat("x", 5000))); a.status != 201 {
			t.Fatal(a.body)
		}
	}
	p.Leaves(syscall.SIGTERM)
	return l
}

// Files in the data directory are truncated or corrupted at many offsets. The server must either
// exit, naming the file and the remedy, or start with all its data because the bytes were unused.
// It must never crash or return wrong data.
func TestDamagedDataDir(t *testing.T) {
	t.Parallel()
	const shards, minRefusalsPerShard = 5, 4 // each successful start waits for an election
	tried := 1
	if machine.Release {
		tried = shards
	}
	var refusals atomic.Int64
	var servers sync.WaitGroup
	for shard := range tried {
		servers.Go(func() {
			t.Run(fmt.Sprint(shard), func(t *testing.T) { refusals.Add(damageDataDir(t, shard, shards)) })
		})
	}
	servers.Wait()
	if refusals.Load() < int64(tried*minRefusalsPerShard) {
		t.Errorf("only %d corruptions were detected", refusals.Load())
	}
}

// damageDataDir tries one shard of the corruptions on a new server, and counts those it detects.
func damageDataDir(t *testing.T, shard, shards int) (refusals int64) {
	l := serverWithHistory(t)
	whole := filepath.Join(l.dir, "whole")
	copyDir(t, l.data, whole)
	type damage struct {
		what string
		do   func(b []byte) []byte
	}
	var damages []damage
	for _, part := range []int{0, 1, 2, 3, 4, 6} {
		damages = append(damages, damage{fmt.Sprintf("cut to %d eighths", part), func(b []byte) []byte { return b[:len(b)/8*part] }})
	}
	for page := range 40 {
		damages = append(damages, damage{fmt.Sprintf("page %d flipped", page), func(b []byte) []byte {
			for i := page * 4096; i < min((page+1)*4096, len(b)); i += 7 {
				b[i] ^= 0x55
			}
			return b
		}})
	}
	for at := range 24 {
		damages = append(damages, damage{fmt.Sprintf("a byte of eight pages flipped, at %d", at*170), func(b []byte) []byte {
			for page := range 8 {
				if i := page*4096 + at*170; i < len(b) {
					b[i] ^= 0x10
				}
			}
			return b
		}})
	}
	// The pages above hit the server's own ID only by chance.
	for _, edit := range [][2]string{{`Server{"id"`, `Servez{"id"`}, {`Server{"id":"n`, `Server{"id":"m`}, {`Server{"id"`, `Server["id"`}} {
		damages = append(damages, damage{"with " + edit[1], func(b []byte) []byte { return bytes.ReplaceAll(b, []byte(edit[0]), []byte(edit[1])) }})
	}
	for _, file := range []string{"raft/raft.db", "state.db"} {
		for i := shard; i < len(damages); i += shards {
			d := damages[i]
			if file == "state.db" && strings.HasPrefix(d.what, "page") && len(d.what) > len("page 9 flipped") {
				continue // it has a few pages
			}
			name := file + " " + d.what
			path := filepath.Join(l.data, file)
			b := []byte(mustRead(t, filepath.Join(whole, file)))
			f, err := os.OpenFile(path, os.O_WRONLY|os.O_TRUNC, 0) // keep the inode, so that the directory is not detected as a copy
			if err != nil {
				t.Fatal(err)
			}
			if _, err := f.Write(d.do(b)); err != nil {
				t.Fatal(err)
			}
			f.Close()
			if output, ended := l.tried(t); ended {
				refusals++
				if !strings.Contains(output, path) || strings.Contains(output, "goroutine ") || strings.Contains(output, "panic") ||
					!(strings.Contains(output, "damaged") || strings.Contains(output, "truncated") || strings.Contains(output, "missing")) {
					t.Errorf("%s: %.3000s", name, output)
				}
			}
		}
		restore(t, filepath.Join(whole, file), filepath.Join(l.data, file))
	}
	if output, ended := l.tried(t); ended { // it starts once the file is restored, as the error suggests
		t.Error(output)
	}
	return refusals
}

func restore(t *testing.T, from, to string) {
	t.Helper()
	f, err := os.OpenFile(to, os.O_WRONLY|os.O_TRUNC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteString(mustRead(t, from)); err != nil {
		t.Fatal(err)
	}
}

// tried starts the server, which must either exit with an explanation or have all its data.
func (l singleServer) tried(t *testing.T) (output string, ended bool) {
	t.Helper()
	p := start(t, l.file)
	defer p.Kill()
	await.Nil(t, "the server to start or exit", func() error {
		if ended = p.Ended(); ended {
			return nil
		}
		a, err := try(t.Context(), "GET", "http://"+l.admin+"/v1/supervisors?timeout=1s", "")
		if err != nil {
			return err
		}
		if a.status != 200 {
			return fmt.Errorf("%s", a.body)
		}
		if n := count(t, a); n != 20 {
			t.Errorf("the server has %d of 20 supervisors:\n%s", n, p.Said())
		}
		return nil
	})
	return p.Said(), ended
}

// A damaged newest snapshot stops the server even if an older one exists, because Raft would fall
// back to it and miss compacted entries. The error says whether removing the snapshot is enough.
func TestDamagedSnapshot(t *testing.T) {
	t.Parallel()
	l := serverWithHistory(t)
	snapshot := filepath.Join(l.data, "raft", "snapshots", "2-30-1700000000000")
	if err := os.MkdirAll(snapshot, 0o700); err != nil {
		t.Fatal(err)
	}
	put(t, filepath.Join(snapshot, "meta.json"), `{"Version": 1, "ID": "2-30-17`)
	put(t, filepath.Join(snapshot, "state.bin"), "half a state")
	refused(t, l.file, 1, "the newest snapshot "+snapshot+" is damaged", "move it away and start again")
	if err := os.Rename(snapshot, filepath.Join(l.dir, "away")); err != nil {
		t.Fatal(err)
	}
	if output, ended := l.tried(t); ended {
		t.Error(output)
	}
}
