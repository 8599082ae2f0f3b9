package node

import (
	"testing"
	"time"
)

// SetBundleGrace shortens the retention of unused bundles. The test must not be parallel.
func SetBundleGrace(t *testing.T, d time.Duration) {
	previous := bundleGrace
	bundleGrace = d
	t.Cleanup(func() { bundleGrace = previous })
}
