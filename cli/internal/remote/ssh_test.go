package remote

import (
	"os"
	"path/filepath"
	"testing"
)

// mockSSH logs each connection that OpenSSH would open or close. A file stands for the socket of a master.
const mockSSH = `#!/bin/sh
log=$(dirname "$0")/log socket=
if [ "$1 $2" = "-O exit" ]; then echo close >> "$log"; exit; fi
case "$*" in *ControlMaster=auto*ControlPersist=*)
	for arg; do case $arg in ControlPath=*) socket=${arg#*=};; esac; done
esac
[ -e "$socket" ] || echo open >> "$log"
[ -z "$socket" ] || : > "$socket"
cat > /dev/null
`

func TestActionsOnAHostShareOneConnection(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "ssh"), []byte(mockSSH), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH"))
	host := &Target{user: "root", destination: "n1"}
	closeAll := host.options.ShareConnections()
	for range 6 {
		if _, err := host.run(t.Context(), "inspect", nil); err != nil {
			t.Error(err)
		}
	}
	closeAll()
	if log, err := os.ReadFile(filepath.Join(dir, "log")); string(log) != "open\nclose\n" {
		t.Errorf("six actions logged %q, %v; want one connection that is closed", log, err)
	}
}
