//go:build linux

package guardian

import (
	"cmp"
	"errors"
	"os"
	"slices"
	"strings"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/guardian/internal/account"
	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

// openPool returns nil unless apps get accounts of their own.
func (a Accounts) openPool() (*account.Pool, error) {
	if a.Dir == "" {
		return nil, nil
	}
	if os.Geteuid() == 0 {
		return account.OpenPool(a.Dir, a.traces()...)
	}
	if set, _ := unix.PrctlRetInt(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_IS_SET, unix.CAP_SETUID, 0, 0); set == 1 {
		return nil, errors.New("the node is not root, so commands would inherit CAP_SETUID; remove the unit's drop-in accounts.conf")
	}
	return nil, nil
}

// traces returns globs of the node's files that belong to an app's account, or admit it.
func (a Accounts) traces() []string {
	traces := []string{"/run/supnode/nodes/*/*"} // the files of commands
	if a.Volumes != "" {
		traces = append(traces, quoteGlob(a.Volumes)+"/*/*", quoteGlob(a.Volumes)+"/*/*/*")
	}
	if a.Uploads != "" {
		traces = append(traces, quoteGlob(a.Uploads)+"/*/*") // each node has a directory of trees
	}
	return traces
}

// user returns the credentials of a child's command and the variables of its user. The credentials are nil for a
// container, and for a command that keeps supnode's. The key is zero in a preflight check.
func (p Program) user(c Config, k sup.Key) (*account.Credentials, []string, error) {
	if p.Image != "" {
		return nil, nil, nil
	}
	app := fsm.TopLevel(k.Supervisor)
	if app != "" {
		app = cmp.Or(p.AccountOf, app)
	}
	return account.Allowed(c.Users).Resolve(c.pool, app, p.User, p.Group)
}

// harmless lists the variables that every command inherits.
var harmless = Deny{
	"PATH", "LANG", "LANGUAGE", "LC_*", "TZ",
	"http_proxy", "https_proxy", "ftp_proxy", "all_proxy", "no_proxy", "HTTP_PROXY", "HTTPS_PROXY", "FTP_PROXY", "ALL_PROXY", "NO_PROXY",
}

// inheritedBy returns the part of supnode's environment that a command gets. That of another user gets no credentials.
func (c Config) inheritedBy(who *account.Credentials, own []string) []string {
	if who == nil || int(who.UID) == os.Geteuid() {
		return own
	}
	return slices.DeleteFunc(slices.Clone(own), func(entry string) bool {
		name, _, _ := strings.Cut(entry, "=")
		return harmless.Forbids(name) == "" && c.InheritEnv.Forbids(name) == "" // the lists only match names
	})
}
