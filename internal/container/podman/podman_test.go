package podman

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sys/unix"

	sup "github.com/supnode/supnode/supervisor"
)

func TestUserTextIsNeverAFlag(t *testing.T) {
	e := New(Config{DataDir: t.TempDir(), Log: hclog.NewNullLogger()})
	defer e.Close()
	const flag = "--privileged"
	c := Container{
		ID: "1", Key: sup.Key{Supervisor: "a/b", Child: "c@n1"}, Image: Image{ID: "abc"}, Env: []string{"PASSWORD=hunter2"}, EnvFile: filepath.Join(t.TempDir(), "env"),
		Program: sup.ExecArgs{Command: flag, Args: []string{flag}, User: flag, Group: flag, Dir: flag, Hostname: flag, Tmpfs: []string{flag}}, Volumes: []string{flag},
		Permit: filepath.Join(t.TempDir(), "permit"),
	}
	args, err := e.RunArgs(t.Context(), c)
	if err != nil || slices.Index(args, flag) != slices.Index(args, c.Image.ID)+1 || strings.Contains(strings.Join(args, " "), "hunter2") {
		t.Errorf("got %q, %v", args, err)
	}
	if env, err := os.ReadFile(c.EnvFile); string(env) != "PASSWORD=hunter2\n" {
		t.Errorf("the environment file has %q, %v", env, err)
	}
	if !strings.Contains(strings.Join(args, " "), "-a-b-c-n1-1 ") {
		t.Errorf("the name is missing in %q", args)
	}
	for _, entry := range []string{"A,type=mount=x", "#A=x", " A=x", "A\nB=x"} {
		if err := CheckVariables([]string{entry}); err == nil {
			t.Errorf("%q was accepted", entry)
		}
	}
}

func TestStopSignalsOfImages(t *testing.T) {
	for text, want := range map[string]sup.StopSignal{"": "", "3": "SIGQUIT", "WINCH": "SIGWINCH", "SIGRTMIN+3": "SIGRTMIN+3", "37": "SIGRTMIN+3", "x": ""} {
		if got := signalName(text); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

// engineWithCredentials returns an Engine that can write credentials, or skips the test.
func engineWithCredentials(t *testing.T, dataDir string) *Engine {
	if err := unix.Access(credentialsDir, unix.W_OK); err != nil {
		t.Skipf("needs a writable %s: %v", credentialsDir, err)
	}
	e := New(Config{DataDir: dataDir, Log: hclog.NewNullLogger()})
	t.Cleanup(e.Close)
	return e
}

func TestStartRemovesOnlyTheNodesCredentials(t *testing.T) {
	dataDir := t.TempDir()
	env, remove, err := engineWithCredentials(t, dataDir).writeCredentials("r.example.com/web", "a:b")
	if err != nil {
		t.Fatal(err)
	}
	defer remove()
	_, file, _ := strings.Cut(env[0], "=")
	engineWithCredentials(t, t.TempDir())
	if _, err := os.Stat(file); err != nil {
		t.Errorf("another node removed the credentials: %v", err)
	}
	engineWithCredentials(t, dataDir)
	if _, err := os.Stat(file); err == nil {
		t.Error("the credentials of an interrupted pull survived a restart")
	}
}

func TestCredentialsOmitHelpers(t *testing.T) {
	e := engineWithCredentials(t, t.TempDir())
	const want = `{"auths":{"r.example.com":{"auth":"YTpi"}}}`
	for _, secret := range []string{"a:b\n", `{"credsStore": "x", "auths": {"r.example.com": {"auth": "YTpi"}}}`} {
		env, remove, err := e.writeCredentials("r.example.com/web", secret)
		if err != nil {
			t.Fatal(err)
		}
		_, file, _ := strings.Cut(env[0], "=")
		got, _ := os.ReadFile(file)
		remove()
		if _, err := os.Stat(file); string(got) != want || err == nil {
			t.Errorf("%s: got %s; after removal: %v", secret, got, err)
		}
	}
	if _, _, err := e.writeCredentials("r.example.com/web", "hunter2"); err == nil || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("got %v", err)
	}
}

func TestImageVolumesHideNoMountAndNameNoHostPath(t *testing.T) {
	e := New(Config{DataDir: t.TempDir(), Log: hclog.NewNullLogger()})
	defer e.Close()
	c := Container{
		Image:   Image{ID: "abc", Config: sup.ImageConfig{Volumes: []string{"/db", "/db/data", "/dbx", "/srv:/host", "/tmp/cache"}}},
		Program: sup.ExecArgs{Tmpfs: []string{"/tmp:size=1m"}}, Volumes: []string{"/srv/db:/db/:ro"},
		EnvFile: filepath.Join(t.TempDir(), "env"), Permit: filepath.Join(t.TempDir(), "permit"),
	}
	args, err := e.RunArgs(t.Context(), c)
	args = slices.DeleteFunc(args, func(arg string) bool { return !strings.Contains(arg, "volume=") || strings.Contains(arg, c.Permit) })
	if got := fmt.Sprint(args, err); got != "[--image-volume=ignore --volume=/dbx --volume=/srv/db:/db/:ro] <nil>" {
		t.Errorf("got %s", got)
	}
}

func TestHealthchecksBecomeProbes(t *testing.T) {
	for want, h := range map[string]*healthcheck{
		"<nil>": {Test: []string{"NONE"}},
		"&{[/bin/sh -c a | b]   30s 30s 3 30s false map[]}": {Test: []string{"CMD-SHELL", "a | b"}},
		"&{[a b]   100ms 2s 5 1m0s false map[]}":            {Test: []string{"CMD", "a", "b"}, Interval: 1, Timeout: 2e9, StartPeriod: 60e9, Retries: 5},
	} {
		if got := fmt.Sprint(h.probe()); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestOnlyAnUnconfinedProfileOfCrunIsLeft(t *testing.T) {
	for profiles, want := range map[string]bool{
		"": false,
		"containers-default-0.50.1 (enforce)\nscrun (unconfined)\n": false,
		"crun (unconfined)\nman_filter (enforce)\n":                 true,
		"podman (unconfined)\n":                                     true,
		"podman (unconfined)\ncrun (enforce)\n":                     false,
	} {
		if got := stacksNeedlessly(profiles); got != want {
			t.Errorf("stacksNeedlessly(%q) = %t, want %t", profiles, got, want)
		}
	}
}

func TestConfigWithoutCredentialsIsRecognized(t *testing.T) {
	for secret, want := range map[string]bool{
		`{"auths": {"ghcr.io": {}}, "credsStore": "desktop"}`:   true,
		`{"credsStore": "desktop"}`:                             true,
		`{"auths": {"a.io": {}, "ghcr.io": {"auth": "YTpi"}}}`:  false,
		`{"auths": {"a.azurecr.io": {"identitytoken": "abc"}}}`: false,
		"user:password": false,
		"":              false,
	} {
		if got := LacksCredentials([]byte(secret)); got != want {
			t.Errorf("LacksCredentials(%q) = %t, want %t", secret, got, want)
		}
	}
}
