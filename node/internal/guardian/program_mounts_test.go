//go:build linux

package guardian

import (
	"strings"
	"testing"

	"github.com/supnode/supnode/node/internal/guardian/internal/account"
	sup "github.com/supnode/supnode/supervisor"
)

func TestOldGuardianRefusesUserAuto(t *testing.T) {
	c := Config{mounts: &appMounts{work: true, guardianKnows: func() bool { return false }}}
	_, _, err := Program{User: account.Auto}.user(c, sup.Key{})
	if err == nil || !strings.Contains(err.Error(), "restart the node's service") {
		t.Errorf("user: auto gives %v, want the advice to restart the service", err)
	}
}
