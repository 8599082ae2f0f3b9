//go:build integration

package edges

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/test/harness"
)

// A backup is a single file with an integrity check. `raft last` reports the end of a server's log.
func TestBackupIsVerified(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Config{Binary: program, Nodes: 1})
	n1 := h.Node("n1")
	file := h.Path("backup")
	put(t, h.Path("pool.json"), `{"name": "pool", "children": [{"id": "w", "behavior": "exec", "args": [{"command": "/bin/sleep", "args": ["1001"]}]}]}`)
	h.CLI("sup", "start", "pool.json")
	put(t, file, "what was there before")
	status, out, output := supnode(t, "snapshot", "save", file, "--addr", n1.Admin)
	if status != 0 || !strings.Contains(out, "supervisors  1\nchildren     1\nservers      n1\n") {
		t.Fatalf("status %d: %s%s", status, out, output)
	}
	if is, err := os.Stat(file); err != nil || is.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v: a backup may contain secrets and must be private", is, err)
	}
	if _, again, output := supnode(t, "snapshot", "inspect", file); again != out {
		t.Errorf("got %s%s, want\n%s", again, output, out)
	}
	nowhere := filepath.Join(h.Dir, "nowhere", "backup")
	if status, _, output = supnode(t, "snapshot", "save", nowhere, "--addr", n1.Admin); status != 1 {
		t.Errorf("status %d", status)
	}
	wantOutput(t, output, "cannot write "+nowhere+": no such file or directory")
	whole, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	turned := bytes.Clone(whole)
	turned[len(turned)/2] ^= 1
	for name, bad := range map[string][]byte{"truncated": whole[:len(whole)-3], "flipped bit": turned, "trailing data": append(bytes.Clone(whole), 'x'), "empty": nil, "another file": []byte("node: {}")} {
		put(t, file, string(bad))
		status, out, output := supnode(t, "snapshot", "inspect", file)
		if status != 1 || out != "" {
			t.Errorf("%s: status %d: %s", name, status, out)
		}
		wantOutput(t, output, "invalid snapshot "+file)
	}
	later := bytes.Clone(whole)
	later[len("SUPNSNAP")]++ // the version of the state
	put(t, file, string(later))
	status, _, output = supnode(t, "snapshot", "inspect", file)
	if status != 1 {
		t.Errorf("a backup of a later version: status %d", status)
	}
	wantOutput(t, output, fmt.Sprintf("requires cluster version %d, but this supnode supports at most %d", format.Version+1, format.Version), "run the version that wrote it")
	if status, out, _ := supnode(t, "raft", "last", n1.Data); status != 0 || !regexp.MustCompile(`^term   [2-9]\nindex  `).MatchString(out) {
		t.Errorf("status %d: %s", status, out)
	}
	status, _, output = supnode(t, "raft", "last", h.Dir)
	if status != 1 {
		t.Errorf("status %d", status)
	}
	wantOutput(t, output, "there is no Raft log", "node.data_dir of a server")
	if left, err := filepath.Glob(h.Path(".backup-*")); len(left) > 0 || err != nil {
		t.Errorf("%v is left, %v", left, err)
	}
}
