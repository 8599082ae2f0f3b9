//go:build linux

package guardian

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/supnode/supnode/node/internal/guardian/internal/account"
	"github.com/supnode/supnode/node/internal/guardian/internal/apptmp"
	"github.com/supnode/supnode/node/internal/guardian/internal/daemon"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
)

// mountsSince is the version of the first guardian that knows wire.Mounts.
const mountsSince = 13

// probeMounts finds out what the host permits.
func (a Accounts) probeMounts() *appMounts {
	m := &appMounts{guardianKnows: func() bool { return true }}
	if err := daemon.CheckMounts(); err != nil {
		m.problem = fmt.Sprintf("apps can read each other's files in /tmp, /var/tmp and /dev/shm, because the node may not mount: %v", err)
		return m
	}
	m.work = true
	for _, dir := range apptmp.Dirs() {
		needed := []string{a.Dir, a.Volumes, a.Uploads}
		if i := slices.IndexFunc(needed, func(path string) bool { return apptmp.Contains(dir, path) }); i >= 0 {
			m.problem = fmt.Sprintf("apps can read each other's files in %s, because they need %s; move that directory", dir, needed[i])
		} else {
			m.temp = append(m.temp, dir)
		}
	}
	return m
}

// available reports whether commands get their mounts. m may be nil.
func (m *appMounts) available() bool { return m != nil && m.work && m.guardianKnows() }

// sharedTemp returns why apps share temporary directories, or "". m may be nil.
func (m *appMounts) sharedTemp() string {
	switch {
	case m == nil:
		return ""
	case m.work && !m.guardianKnows():
		return "apps can read each other's files in /tmp, /var/tmp and /dev/shm until you restart the node's service, " +
			"because its guardian runs an earlier release"
	}
	return m.problem
}

func (p Program) namesUser() bool { return p.User != "" && p.User != account.Auto }

// mounts returns nil unless a command runs under its app's account, and the node can mount.
func (p Program) mounts(c Config, who *account.Credentials) *wire.Mounts {
	if p.namesUser() || !c.pool.Has(who) || !account.IsPoolID(who.UID) || !c.mounts.available() {
		return nil
	}
	m := &wire.Mounts{Temp: c.mounts.temp}
	m.Passwd, m.Group = c.pool.Entries(who)
	return m
}

// resolveFor is resolve for the command of a spawn request, which may have temporary directories of its own.
func (p Program) resolveFor(s wire.Spawn, allow Allow) (string, error) {
	if s.Mounts == nil {
		return p.resolve(allow, s.Env)
	}
	var own string // one of those directories, if the program needs something in it
	onHost := func(path string) string {
		for _, dir := range s.Mounts.Temp {
			if apptmp.Contains(dir, path) {
				own = dir
				return apptmp.Path(dir, s.User.UID) + strings.TrimPrefix(filepath.Clean(path), dir)
			}
		}
		return path
	}
	p.Command, p.Dir = onHost(p.Command), onHost(p.Dir)
	file, err := p.resolve(allow, s.Env)
	if err != nil && own != "" {
		return "", fmt.Errorf("each app has its own %s, without the host's files: %w", own, err)
	}
	for _, dir := range s.Mounts.Temp {
		if rest, found := strings.CutPrefix(file, apptmp.Path(dir, s.User.UID)); found {
			return dir + rest, nil
		}
	}
	return file, err
}
