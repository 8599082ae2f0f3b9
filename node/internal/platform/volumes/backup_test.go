package volumes

import (
	"archive/tar"
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/node/internal/guardian"
	sup "github.com/supnode/supnode/supervisor"
)

// dumpOf returns an archive. An entry is NAME, NAME/, NAME->TARGET or, for a hard link, NAME=TARGET.
func dumpOf(entries ...string) []byte {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, entry := range entries {
		h := &tar.Header{Typeflag: tar.TypeReg, Name: entry, Mode: 0o777}
		if name, target, ok := strings.Cut(entry, "->"); ok {
			h.Typeflag, h.Name, h.Linkname = tar.TypeSymlink, name, target
		} else if name, target, ok := strings.Cut(entry, "="); ok {
			h.Typeflag, h.Name, h.Linkname = tar.TypeLink, name, target
		} else if strings.HasSuffix(entry, "/") {
			h.Typeflag = tar.TypeDir
		}
		_ = w.WriteHeader(h)
	}
	w.Close()
	return b.Bytes()
}

func TestDumpGetsTheRealParentDirectories(t *testing.T) {
	volume, restored := t.TempDir(), t.TempDir()
	must(t, os.MkdirAll(volume+"/18/docker", 0o700))
	must(t, os.Chmod(volume+"/18", 0o751))
	var archive bytes.Buffer
	_, err := rewriteDump(&archive, bytes.NewReader(dumpOf("./", "base/1/table", "link=base/1/table")), volume, "18/docker")
	must(t, err)
	_, err = unpack(&archive, restored)
	must(t, err)
	for name, want := range map[string]os.FileMode{"18": 0o751, "18/docker": 0o700, "18/docker/link": 0o777} {
		if info, err := os.Stat(filepath.Join(restored, name)); err != nil || info.Mode().Perm() != want {
			t.Errorf("%s: %v, %v", name, info, err)
		}
	}
	if _, err := rewriteDump(&archive, bytes.NewReader(dumpOf("a")), volume, "17"); err == nil || !strings.Contains(err.Error(), "no directory 17") {
		t.Errorf("a wrong path: got %v", err)
	}
}

var refusedDumps = map[string][]byte{
	"truncated":          dumpOf("a")[:tarBlock],
	"has no files":       dumpOf("a/"),
	"outside the volume": dumpOf("../a"),
	"occurs twice":       dumpOf("a", "./a"),
	"inside a file":      dumpOf("a->b", "a/c"),
	"no earlier file":    dumpOf("a=b", "b"),
	"too long":           dumpOf(strings.Repeat("a", 256)),
	"more output":        append(dumpOf("a"), dumpOf("b")...),
	"invalid tar header": bytes.Repeat([]byte("create table a;\n"), 100),
}

func TestDumpThatCannotBeRestoredIsRefused(t *testing.T) {
	for want, archive := range refusedDumps {
		if _, err := rewriteDump(new(bytes.Buffer), bytes.NewReader(archive), t.TempDir(), ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func FuzzAcceptedDumpCanBeImported(f *testing.F) {
	f.Add("a/ a/b c->a d=a/b")
	f.Fuzz(func(t *testing.T, entries string) {
		var archive bytes.Buffer
		if _, err := rewriteDump(&archive, bytes.NewReader(dumpOf(strings.Fields(entries)...)), t.TempDir(), ""); err == nil {
			_, err := unpack(&archive, t.TempDir())
			must(t, err)
		}
	})
}

// changingWriter calls change when it is given a text.
type changingWriter struct {
	bytes.Buffer
	text   string
	change func()
}

func (w *changingWriter) Write(p []byte) (int, error) {
	if string(p) == w.text {
		w.change()
	}
	return w.Buffer.Write(p)
}

func TestLiveArchiveSkipsFilesThatVanish(t *testing.T) {
	for _, live := range []bool{false, true} {
		dir, restored := t.TempDir(), t.TempDir()
		for _, name := range []string{"a", "b", "d"} {
			must(t, os.WriteFile(filepath.Join(dir, name), []byte("file "+name), 0o600))
		}
		must(t, os.Mkdir(dir+"/c", 0o700))
		w := &changingWriter{text: "file a", change: func() { os.Remove(dir + "/b"); os.Remove(dir + "/c") }}
		if err := packTree(dir, w, live); (err == nil) != live {
			t.Fatalf("live is %t: got %v", live, err)
		} else if !live {
			continue
		}
		must(t, writeEndMarker(w))
		_, err := unpack(w, restored)
		if names, _ := filepath.Glob(restored + "/*"); err != nil || len(names) != 2 {
			t.Errorf("got %v, %v", names, err)
		}
	}
}

// slowPause is a pause that reaches its limit.
type slowPause struct{ Commands }

func (slowPause) Pause(ctx context.Context, _ []sup.Key, _ time.Duration, work func(context.Context) error) error {
	_ = work(ctx)
	return guardian.ErrPauseTooLong
}

func TestClonesAreRemoved(t *testing.T) {
	s, v := newStore(t.TempDir(), "n1"), fsm.Volume{Key: sup.Key{Supervisor: "shop", Child: "data"}}
	_, dir, err := s.stage(v, func(string) error { return nil })
	must(t, err)
	_, remove, err := s.clone(t.Context(), Source{Volumes: []fsm.Volume{v}}, []string{dir}, slowPause{})
	if err == nil || !strings.Contains(err.Error(), otherMethods) || !FailureOf(err).LongPause {
		t.Errorf("got %v", err)
	}
	if copies, _ := s.list(""); len(copies) != 1 || len(s.staleClones()) != 1 {
		t.Errorf("got the copies %v and the clones %v", copies, s.staleClones())
	}
	if remove(); len(s.staleClones()) > 0 {
		t.Error("the clone is left")
	}
}

func TestStaleCloneIsAProblemUntilItIsRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t.TempDir(), "n1")
		must(t, os.MkdirAll(s.path("a/data/.clone-1"), 0o700))
		must(t, os.MkdirAll(s.path("b/data/.clone-1"), 0o700))
		remove := (&Service{store: s}).RemoveStaleClones()
		dir, aside := s.path("a"), filepath.Join(t.TempDir(), "a")
		must(t, os.Rename(dir, aside))
		must(t, os.WriteFile(dir, nil, 0o600)) // unlike permissions, this also stops root

		var tasks health.Tasks
		go remove(health.WithTasks(t.Context(), &tasks))
		time.Sleep(trashRetry / 2)
		if found := tasks.Problems(time.Now()); len(found) != 1 || len(s.staleClones()) > 0 {
			t.Errorf("got the problems %v and the clones %v", found, s.staleClones())
		}
		must(t, os.Remove(dir))
		must(t, os.Rename(aside, dir))
		time.Sleep(trashRetry)
		if found := tasks.Problems(time.Now()); len(found) > 0 || len(s.staleClones()) > 0 {
			t.Errorf("after the repair, got the problems %v and the clones %v", found, s.staleClones())
		}
	})
}

// pg_basebackup 13 and 14 write the end marker right after the contents of their last file.
func TestLastFileNeedsNoPadding(t *testing.T) {
	for _, size := range []int{1, tarBlock - 1, tarBlock} {
		var b bytes.Buffer
		w := tar.NewWriter(&b)
		must(t, w.WriteHeader(&tar.Header{Name: "backup_manifest", Mode: 0o600, Size: int64(size)}))
		_, err := w.Write(bytes.Repeat([]byte("x"), size))
		must(t, err, writeEndMarker(&b))
		for cut, want := range []error{nil, errTruncated} {
			archive := b.Bytes()[:b.Len()-cut]
			_, dumped := rewriteDump(new(bytes.Buffer), bytes.NewReader(archive), t.TempDir(), "")
			_, imported := unpack(bytes.NewReader(archive), t.TempDir())
			if dumped != want || imported != want {
				t.Errorf("%d bytes, less %d of the marker: a backup returns %v, and an import %v", size, cut, dumped, imported)
			}
		}
	}
}
