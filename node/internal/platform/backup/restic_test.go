package backup

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/machine"
)

// fakeRestic puts a script into PATH. Its variable $0 is the beginning of the paths of its files.
func fakeRestic(t *testing.T, script string) (r restic, files string) {
	dir := t.TempDir()
	files = filepath.Join(dir, "restic")
	expect.NoError(t, os.WriteFile(files, []byte("#!/bin/sh\n"+script), 0o755))
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	return restic{repository{Location: "rest:https://shop:open%20sesame@backup.example.com/", Env: map[string]string{"RESTIC_PASSWORD": "swordfish"}}, dir}, files
}

func TestResticNeverSeesTheEndOfFailedInput(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	r, files := fakeRestic(t, `trap '' INT; touch "$0.started"; while read -r line; do :; done; touch "$0.saved"`)
	broken := errors.New("the source has died")
	_, _, err := r.save(t.Context(), "data", nil, func(w io.Writer) error {
		_, _ = io.WriteString(w, "half")
		await.True(t, "restic reads", func() bool { _, err := os.Stat(files + ".started"); return err == nil })
		return broken
	})
	if _, absent := os.Stat(files + ".saved"); !errors.Is(err, broken) || absent == nil {
		t.Errorf("got %v; the snapshot: %v", err, absent)
	}
}

func TestResticMustConfirmEveryByte(t *testing.T) {
	r, _ := fakeRestic(t, `cat > /dev/null; echo '{"snapshot_id": "abcd", "total_bytes_processed": 4}'`)
	for text, want := range map[string]string{"four": "abcd", "eleven": ""} {
		id, _, err := r.save(t.Context(), "data", nil, func(w io.Writer) error { _, err := io.WriteString(w, text); return err })
		if id != want || (err == nil) != (want != "") {
			t.Errorf("%s: got %q, %v", text, id, err)
		}
	}
}

func TestStalledResticIsEnded(t *testing.T) {
	r, _ := fakeRestic(t, `exec sleep 1000`)
	_, err := r.run(t.Context(), call{args: []string{"backup"}, idle: 50 * time.Millisecond, output: io.Discard, input: func(w io.Writer) error {
		_, err := w.Write(make([]byte, 1<<20))
		return err
	}})
	if err == nil || !strings.Contains(err.Error(), "is the repository reachable?") {
		t.Errorf("got %v", err)
	}
}

func TestResticThatHangsAfterFailedWriteIsEnded(t *testing.T) {
	r, _ := fakeRestic(t, `echo 'Save(<data/831c7024aa>) failed: no space left on device' >&2; exec sleep 1000`)
	if err := r.do(t.Context(), await.Timeout, "backup"); !printed(err, "no space left") || !strings.Contains(err.Error(), "cannot write") {
		t.Errorf("got %v", err)
	}
}

func TestErrorsHideCredentialsAndStackTraces(t *testing.T) {
	r, _ := fakeRestic(t, `echo "cannot open $RESTIC_REPOSITORY with $RESTIC_PASSWORD or open sesame" >&2
printf 'main.main\n\trestic/main.go:98\n' >&2; exit 1`)
	const want = "cannot use the repository: restic unlock failed (exit status 1): cannot open rest:https://shop:***@backup.example.com/ with *** or ***"
	if err := r.unlock(t.Context()); err == nil || err.Error() != want || r.shown() != "rest:https://backup.example.com/" {
		t.Errorf("got %v, and the location %s", err, r.shown())
	}
}

func TestRepositoryLocations(t *testing.T) {
	for location, valid := range map[string]bool{
		"/mnt/backups": true, "s3:https://s3.example.com/shop": true, "sftp:shop@backup.example.com:/srv": true, "sftp://shop@[::1]:22//srv": true,
		"sftp:backup:/srv": true, "": false, "backups": false, "s3:": false, "rclone:remote:": false, "sftp:-v:/srv": false, "sftp:shop@-v:/srv": false,
	} {
		if err := (repository{Location: location, Env: map[string]string{"RESTIC_PASSWORD": "x"}}).validate(); (err == nil) != valid {
			t.Errorf("%q: got %v", location, err)
		}
	}
}

// The output is that of restic 0.14.
func TestMissingPackIsExplained(t *testing.T) {
	missing := "open /mnt/backups/data/21/" + strings.Repeat("21", 32) + ": no such file or directory"
	retry := "Load(<data/2121212121>, 1051654, 0) returned error, retrying after 1.080381816s: " + missing
	last := "cannot dump file: ReadFull(<data/2121212121>): " + missing
	r, _ := fakeRestic(t, "echo '"+strings.Repeat(retry+"\n", 10)+last+"' >&2; exit 1")
	err := new(Service).downloadFailed(sup.Backup{Name: "shop/data"}, r.dump(t.Context(), "abcd", "data", io.Discard))
	expect.Error(t, err, "restic dump failed (exit status 1): "+retry+" "+last)
	expect.Error(t, err, "`supnode backups history shop/data` with --at ID")
}
