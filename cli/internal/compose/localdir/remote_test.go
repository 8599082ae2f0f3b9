package localdir

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestFormsOfARemoteAreEqual(t *testing.T) {
	for _, address := range []string{
		"git@git.test:acme/shop.git", "git.test:/acme/shop", "ssh://git@Git.test:2222/acme/shop.git",
		"https://git.test/acme/shop/", "https://git.test/Acme/Shop",
		"https://ci:t0ken@git.test/acme/shop.git?token=t0ken",
	} {
		if got, want := canonicalRemote(address), "git.test/acme/shop"; got != want {
			t.Errorf("canonicalRemote(%q) = %q, want %q", address, got, want)
		}
	}
}

func FuzzCanonicalRemoteOmitsThePassword(f *testing.F) {
	f.Add("git.test", "acme/shop.git")
	f.Fuzz(func(t *testing.T, host, location string) {
		address := "https://ci:t0ken@" + host + "/" + location
		if got := canonicalRemote(address); strings.Contains(got, "ci:t0ken@") && strings.Count(address, "t0ken") == 1 {
			t.Errorf("canonicalRemote(%q) = %q, want no password", address, got)
		}
	})
}

func TestRepositoryHasThePathOfTheDirectory(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("needs git")
	}
	dir := filepath.Join(t.TempDir(), "deploy")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct{ command, want string }{
		{"init ..", ""},
		{"remote add upstream git@git.test:acme/shop.git", "git.test/acme/shop/deploy"},
		{"remote add origin git@git.test:me/shop.git", "git.test/me/shop/deploy"},
	} {
		if _, err := runGit(dir, strings.Fields(step.command)...); err != nil {
			t.Fatal(err)
		}
		if got := repository(dir); got != step.want {
			t.Errorf("after git %s, repository = %q, want %q", step.command, got, step.want)
		}
	}
}

func TestRemoteOfSaysWhetherGitTracksAFile(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("needs git")
	}
	dir := t.TempDir()
	file := filepath.Join(dir, "site.yaml")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		command, remote string
		isTracked       bool
	}{
		{"init", "", false},
		{"remote add origin https://ci:token@git.test/Acme/shop.git", "git.test/acme/shop", false},
		{"add site.yaml", "git.test/acme/shop", true},
	} {
		if _, err := runGit(dir, strings.Fields(step.command)...); err != nil {
			t.Fatal(err)
		}
		if remote, isTracked := RemoteOf(file); remote != step.remote || isTracked != step.isTracked {
			t.Errorf("after git %s, RemoteOf = %q, %t; want %q, %t", step.command, remote, isTracked, step.remote, step.isTracked)
		}
	}
}
