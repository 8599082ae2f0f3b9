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

// openAccounts gives apps accounts of their own, if the config asks for them. Their pool needs a runner, which
// newRunner supplies.
func (c *Config) openAccounts() (err error) {
	a := c.Accounts
	if a.Dir == "" {
		return nil
	}
	if os.Geteuid() == 0 {
		mounts := a.probeMounts()
		c.mounts = mounts
		c.pool, err = account.OpenPool(account.Host{
			Dir: a.Dir, Volumes: a.Volumes, Uploads: a.Uploads,
			CanMount: mounts.work, HidesProcesses: account.ProcHidesOthers(),
			GuardianIsCurrent: func() bool { return mounts.guardianKnows() },
		})
		if err != nil {
			return err
		}
		if err := c.pool.LimitCleaning(); err != nil {
			c.Logger.Warn("systemd may delete the temporary directories of idle apps", "error", err)
		}
		return nil
	}
	if set, _ := unix.PrctlRetInt(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_IS_SET, unix.CAP_SETUID, 0, 0); set == 1 {
		return errors.New("the node is not root, so commands would inherit CAP_SETUID; remove the unit's drop-in accounts.conf")
	}
	return nil
}

// user returns the credentials of a child's command and the variables of its user. The credentials are nil for a
// container, and for a command that keeps supnode's. The key is zero in a preflight check.
func (p Program) user(c Config, k sup.Key) (*account.Credentials, []string, error) {
	if p.Image != "" {
		return nil, nil, nil
	}
	if p.User == account.Auto && c.mounts != nil && !c.mounts.available() {
		return nil, nil, errors.New("user: auto is refused, since " + c.mounts.sharedTemp())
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
