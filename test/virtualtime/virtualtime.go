// Package virtualtime is an implementation detail that runs this module's tests on virtual time.
// Applications use supnodetest.VirtualTime.
package virtualtime

import (
	"testing"

	"github.com/supnode/supnode/internal/testenv/virtualtime"
)

// Test is like synctest.Test, but does not crash the race detector.
func Test(t *testing.T, f func(*testing.T)) {
	t.Helper()
	virtualtime.Test(t, f)
}
