package bundle

import (
	"bytes"
	"testing"
	"time"

	"github.com/supnode/supnode/test/kernel"
	"golang.org/x/sys/unix"
)

// Some container runtimes answer EPERM to every call that is newer than their seccomp profile.
func TestUnpackWithoutFchmodat2(t *testing.T) {
	source, cache := must(Open(writeTree(t, map[string]string{"a": "x"}))), must(OpenCache(t.TempDir()))
	kernel.FailCalls(t, unix.EPERM, unix.SYS_FCHMODAT2)
	if err := cache.Add(bytes.NewReader(packed(source)), source.Summary, time.Now(), false); err != nil {
		t.Error(err)
	}
}
