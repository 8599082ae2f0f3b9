package volumes

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// treeOf returns a directory with empty files.
func treeOf(t *testing.T, files string) string {
	dir := t.TempDir()
	for name := range strings.FieldsSeq(files) {
		must(t, os.MkdirAll(filepath.Join(dir, filepath.Dir(name)), 0o700))
		must(t, os.WriteFile(filepath.Join(dir, name), nil, 0o600))
	}
	return dir
}

func TestDownloadSurvivesStartsButNotItsTunnel(t *testing.T) {
	for _, c := range []struct {
		name   string
		sealAt uint64
		kept   bool
	}{{"the children have stopped", 3, true}, {"a child has started again", 2, false}, {"the leader is gone", 0, false}} {
		s := newStore(t.TempDir(), "n1")
		ours, theirs := net.Pipe()
		var node sync.WaitGroup
		node.Go(func() { s.receiveRestore(newLink(theirs), data, "", Layout{}) })
		l := newLink(ours)
		_, err := l.sendArchive("n1", func(w io.Writer) error {
			_, err := w.Write(dumpOf("rows"))
			return err
		})
		must(t, err)
		expect(t, s, fsm.Volume{Version: 3}, nil)
		if c.sealAt > 0 {
			fmt.Fprintf(l, "\n\n%d\n", c.sealAt)
			if _, err := l.readResult("n1"); (err == nil) != c.kept {
				t.Errorf("%s: got %v", c.name, err)
			}
		}
		ours.Close()
		node.Wait()
		copies, _ := s.list("")
		if (len(copies) == 1) != c.kept {
			t.Fatalf("%s: the copies are %v", c.name, copies)
		} else if c.kept { // a start after a failed bind
			expect(t, s, fsm.Volume{Version: 4}, map[string]sup.CopyState{copies[0].Copy.ID: ""})
		}
	}
}

func TestLayoutOfArchives(t *testing.T) {
	for _, c := range []struct {
		volume, archive, path string
		mismatch              bool
	}{
		{"PG_VERSION base/1/PG_VERSION", "PG_VERSION backup_label", "", false},
		{"pgdata/PG_VERSION", "PG_VERSION", "", true},
		{"pgdata/PG_VERSION", "PG_VERSION", "pgdata", false},
		{"PG_VERSION", "data/PG_VERSION", "", true},
		{"17/docker/PG_VERSION 18/docker/PG_VERSION", "PG_VERSION", "18/docker", false},
		{"ibdata1 dump.sql", "dump.sql", "", true},
		{"app.db app.db-wal", "app.db", "", false},
		{"db/app.db", "app.db", "", true},
		{"", "app.db", "", false},
	} {
		volume, restored := treeOf(t, c.volume), t.TempDir()
		var archive bytes.Buffer
		atBackup, err := rewriteDump(&archive, bytes.NewReader(dumpOf(strings.Fields(c.archive)...)), volume, c.path)
		must(t, err)
		_, err = unpack(&archive, restored)
		must(t, err)
		atRestore := Layout{CompareNames: true}.compareCopy(volume, restored)
		if atBackup != c.mismatch || (atRestore != "") != c.mismatch {
			t.Errorf("%+v: the backup found %t, and the restore %q", c, atBackup, atRestore)
		}
	}
	if (Layout{Markers: []string{"pgdata/PG_VERSION"}}).compareCopy("", treeOf(t, "PG_VERSION")) == "" {
		t.Error("the manifest's PGDATA is ignored on a node without the volume")
	}
	var packed bytes.Buffer
	must(t, pack(treeOf(t, "a"), &packed))
	if !isPacked(bufio.NewReader(&packed)) || isPacked(bufio.NewReader(bytes.NewReader(dumpOf("a")))) {
		t.Error("the archives of directories and of commands are confused")
	}
}
