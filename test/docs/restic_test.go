//go:build integration

package docs

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
)

// A check that takes restic's exclusive lock cannot run beside a backup, whichever begins first.
func TestRecommendedCheckRunsBesideABackup(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("restic"); err != nil {
		t.Skip("needs restic")
	}
	page, err := os.ReadFile("../../docs/guides/backups.md")
	expect.NoError(t, err)
	check := strings.Fields(string(regexp.MustCompile("restic check [^`]*--read-data[^`]*").Find(page)))
	if len(check) == 0 {
		t.Fatal("the page recommends no check that reads the data")
	}
	repository := t.TempDir()
	restic := func(args ...string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), "restic", append(args, "--no-cache")...)
		cmd.Env = append(cmd.Environ(), "RESTIC_REPOSITORY="+repository, "RESTIC_PASSWORD=sesame")
		return cmd
	}
	expect.NoError(t, restic("init").Run())
	backup := restic("backup", "--stdin")
	input, err := backup.StdinPipe()
	expect.NoError(t, err)
	expect.NoError(t, backup.Start())
	await.True(t, "the backup holds its lock", func() bool {
		locks, _ := filepath.Glob(filepath.Join(repository, "locks", strings.Repeat("?", 64)))
		return len(locks) > 0
	})
	if out, err := restic(check[1:]...).CombinedOutput(); err != nil {
		t.Errorf("%s beside a backup: %v\n%s", check, err, out)
	}
	_, err = input.Write([]byte("data"))
	expect.NoError(t, err)
	expect.NoError(t, input.Close())
	expect.NoError(t, backup.Wait())
}
