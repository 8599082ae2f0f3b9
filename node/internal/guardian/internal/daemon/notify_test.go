//go:build linux

package daemon

import (
	"strings"
	"testing"

	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
)

func FuzzNotification(f *testing.F) {
	f.Add("READY=1\nSTATUS=\x1b[0m\nWATCHDOG_USEC=18446744073709551615\nEXTEND_TIMEOUT_USEC=9223372036854775807")
	f.Fuzz(func(t *testing.T, message string) {
		var n wire.Notification
		merge(&n, message)
		switch {
		case n.Extend < 0 || n.Extend > wire.MaxNotifyTimeout:
			t.Errorf("merging %q gives the extension %v, want 0 to %v", message, n.Extend, wire.MaxNotifyTimeout)
		case n.Status != nil && strings.ContainsAny(*n.Status, "\n\x1b"):
			t.Errorf("merging %q gives the status %q, want no newline or escape character", message, *n.Status)
		}
	})
}
