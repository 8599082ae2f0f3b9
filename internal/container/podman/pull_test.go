package podman

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/internal/host/diskspace"
	sup "github.com/supnode/supnode/supervisor"
)

func TestFailedPullsBackOff(t *testing.T) {
	attempts := func(limit time.Duration) (minutes []int) {
		var last failure
		start := time.Unix(0, 0)
		for minute := range 200 {
			now := start.Add(time.Duration(minute) * time.Minute)
			if !last.defers("user:old", limit, now) {
				last, minutes = last.next(diskspace.ErrNoSpace, "user:old", now), append(minutes, minute)
			}
			if last.defers("user:new", limit, now) {
				t.Fatalf("new credentials are not tried in minute %d", minute)
			}
		}
		return minutes
	}
	if got, want := attempts(maxRetryDelay), []int{0, 1, 3, 7, 15, 31, 63, 123, 183}; !slices.Equal(got, want) {
		t.Errorf("background pulls begin in the minutes %v, want %v", got, want)
	}
	if got, want := attempts(maxStartDelay)[:7], []int{0, 1, 3, 7, 15, 25, 35}; !slices.Equal(got, want) {
		t.Errorf("the pulls of starts begin in the minutes %v, want %v", got, want)
	}
}

func TestStartRepeatsOnlyACheapFailureAtOnce(t *testing.T) {
	t.Setenv("PATH", t.TempDir()) // every pull fails without podman
	e := New(Config{DataDir: t.TempDir(), Log: hclog.NewNullLogger()})
	defer e.Close()
	dir := t.TempDir()
	e.storage = func() storageDirs { return storageDirs{images: dir, temp: dir} }
	image := sup.Image("localhost/web@sha256:" + strings.Repeat("a", 64))
	for cause, wantRepeat := range map[error]bool{diskspace.ErrNoSpace: false, errRateLimited: false, errors.New("refused"): true} {
		e.mu.Lock()
		e.failures[image] = failure{room: e.room()}.next(cause, "", time.Now())
		e.mu.Unlock()
		if _, err := e.PullForStart(t.Context(), image, nil); errors.Is(err, cause) == wantRepeat {
			t.Errorf("after %q, PullForStart = %v; want a new attempt: %t", cause, err, wantRepeat)
		}
		if _, err := e.Pull(t.Context(), image, nil); errors.Is(err, cause) {
			t.Errorf("after %q, the pull of a request was not attempted", cause)
		}
	}
}

func TestEarlyAttemptsDoNotLengthenTheDelay(t *testing.T) {
	var last failure
	for second := range int64(30) {
		last = last.next(errors.New("refused"), "", time.Unix(second, 0))
	}
	if last.delay != retryDelay {
		t.Errorf("after 30 s of failed starts, the delay is %s, want %s", last.delay, retryDelay)
	}
}

func TestPullIsRepeatedOnceTheDiskHasMoreRoom(t *testing.T) {
	t.Setenv("PATH", t.TempDir()) // every pull fails without podman
	e := New(Config{DataDir: t.TempDir(), Log: hclog.NewNullLogger()})
	defer e.Close()
	dir := t.TempDir()
	e.storage = func() storageDirs { return storageDirs{images: dir, temp: dir} }
	image := sup.Image("localhost/web@sha256:" + strings.Repeat("a", 64))
	e.finish(pullKey{image: image}, &pull{err: diskspace.ErrNoSpace})
	if _, err := e.PullForStart(t.Context(), image, nil); !errors.Is(err, diskspace.ErrNoSpace) {
		t.Errorf("with the same free space, PullForStart = %v, want the last failure", err)
	}
	e.mu.Lock()
	last := e.failures[image]
	last.room /= 2
	e.failures[image] = last
	e.mu.Unlock()
	if err := e.Check(image); errors.Is(err, diskspace.ErrNoSpace) {
		t.Errorf("with twice the free space, Check = %v", err)
	}
	if _, err := e.PullForStart(t.Context(), image, nil); errors.Is(err, diskspace.ErrNoSpace) {
		t.Errorf("with twice the free space, PullForStart = %v, want a new attempt", err)
	}
}

func TestRateLimitIsNotCalledAStall(t *testing.T) {
	if text, _ := os.ReadFile("/proc/self/io"); !strings.HasPrefix(string(text), "rchar:") { // gVisor has another format
		t.Skip("needs the kernel's I/O accounting")
	}
	const limit = `time="2027-01-05T12:00:00Z" level=debug msg="Too many requests to https://r.test/v2/: sleeping for 60.000000 seconds"`
	const script = `#!/bin/sh
[ "$2" = pull ] || { echo '[]'; exit; }
echo "$OUTPUT" >&2
[ "$3" = fail ] && { echo 'Error: the quota is used up' >&2; exit 125; }
exec sleep 1000
`
	bin := t.TempDir()
	if err := os.WriteFile(filepath.Join(bin, "podman"), []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	e := New(Config{DataDir: t.TempDir(), Log: hclog.NewNullLogger(), StallPoll: 50 * time.Millisecond})
	defer e.Close()
	for _, c := range []struct{ output, then, want string }{
		{limit, "sleep", errRateLimited.Error()},
		{limit, "fail", errRateLimited.Error() + ": the quota is used up"},
		{"", "sleep", "the download stalled for 600ms"},
	} {
		_, err := e.runPull(t.Context(), command{args: []string{"pull", c.then}, env: []string{"OUTPUT=" + c.output}}, new(atomic.Bool))
		if err == nil || err.Error() != c.want {
			t.Errorf("after the output %q, the pull failed with %q, want %q", c.output, err, c.want)
		}
	}
}

func TestMissingWorkingDirectoryBecomesAVolume(t *testing.T) {
	files := ImageFiles{root: t.TempDir()}
	if err := os.Mkdir(filepath.Join(files.root, "app"), 0o755); err != nil {
		t.Fatal(err)
	}
	for dir, want := range map[string][]string{
		"/scratch/": {"/scratch"}, "/app/new": {"/app/new"},
		"": nil, "/": nil, "/app": nil, "/data/sub": nil, "/tmp": nil, "/dev/shm": nil, "${BUNDLE_DIR}": nil,
	} {
		got := files.AnonymousVolumes(t.Context(), sup.ExecArgs{Dir: dir, Volumes: []string{"/srv:/data"}, Tmpfs: []string{"/tmp"}})
		if !slices.Equal(got, want) {
			t.Errorf("with dir %q, the anonymous volumes are %q, want %q", dir, got, want)
		}
	}
}
