//go:build linux

package account

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"time"

	"github.com/supnode/supnode/internal/host/appid"
	"github.com/supnode/supnode/node/internal/guardian/internal/apptmp"
)

// A derived account is not in the host's /etc/passwd. Its commands get copies of that file and of /etc/group with
// their entry, which static programs need. Other services find the entry through nss-systemd.

const (
	derivedPrefix = "supnode-"
	entriesDir    = "run/supnode/accounts"
	userDB        = "run/userdb"
	cleaningRules = "run/tmpfiles.d/supnode-apps.conf"
	// collectInterval is the least time between two searches for entries that are no longer needed.
	collectInterval = time.Minute
)

var asksSystemd = regexp.MustCompile(`(?m)^passwd:[^#\n]*\bsystemd\b`)

func (p *Pool) usesUserDB() bool {
	text, _ := os.ReadFile(filepath.Join(p.root, "etc/nsswitch.conf")) // without it, only files are read
	return asksSystemd.Match(text)
}

// Entries returns the files that replace /etc/passwd and /etc/group for a command, or "" if it needs none.
func (p *Pool) Entries(c *Credentials) (passwd, group string) {
	if c.UID < appid.First {
		return "", ""
	}
	return p.copyOf("passwd", fmt.Sprint(c.UID)), p.copyOf("group", fmt.Sprint(c.UID))
}

func (p *Pool) copyOf(database, id string) string {
	return filepath.Join(p.root, entriesDir, id+"."+database)
}

// publish writes the entries of a derived account.
func (p *Pool) publish(u *user.User) error {
	const shell = "/usr/sbin/nologin"
	id := idOf(u)
	lines := map[string]string{
		"passwd": fmt.Sprintf("%s:x:%d:%[2]d:supnode app:%s:%s\n", u.Username, id, u.HomeDir, shell),
		"group":  fmt.Sprintf("%s:x:%d:\n", u.Username, id),
	}
	for database, line := range lines {
		text, err := os.ReadFile(filepath.Join(p.root, "etc", database))
		if err != nil {
			return err
		}
		if len(text) > 0 && !bytes.HasSuffix(text, []byte("\n")) {
			text = append(text, '\n')
		}
		if err := writePublic(p.copyOf(database, u.Uid), append(text, line...)); err != nil {
			return err
		}
	}
	records := map[string]map[string]any{
		".user":  {"userName": u.Username, "uid": id, "gid": id, "realName": "supnode app", "homeDirectory": u.HomeDir, "shell": shell},
		".group": {"groupName": u.Username, "gid": id},
	}
	for kind, record := range records {
		text, _ := json.Marshal(record) // plain data always encodes
		if err := writePublic(filepath.Join(p.root, userDB, u.Username+kind), text); err != nil {
			return err
		}
		if err := os.Symlink(u.Username+kind, filepath.Join(p.root, userDB, u.Uid+kind)); err != nil && !errors.Is(err, os.ErrExist) {
			return err
		}
	}
	return nil
}

// LimitCleaning keeps systemd from deleting the temporary directories of running commands.
func (p *Pool) LimitCleaning() error {
	return writePublic(filepath.Join(p.root, cleaningRules), []byte(apptmp.CleaningRules()))
}

// collect removes the entries of apps without commands, which would otherwise fill /run. It requires p.mu.
func (p *Pool) collect() {
	if time.Since(p.collected) < collectInterval {
		return
	}
	p.collected = time.Now()
	inUse := p.idsInUse()
	entries, _ := os.ReadDir(filepath.Join(p.root, userDB)) // it may not exist yet
	for _, e := range entries {
		var id uint32
		if _, err := fmt.Sscanf(e.Name(), derivedPrefix+"%d.user", &id); err != nil || id < appid.First || inUse[id] {
			continue
		}
		apptmp.RemoveEmpty(id)
		u, db := p.derivedUser(id), filepath.Join(p.root, userDB)+"/"
		for _, file := range []string{
			p.copyOf("passwd", u.Uid), p.copyOf("group", u.Uid),
			db + u.Uid + ".group", db + u.Username + ".group", db + u.Uid + ".user", db + u.Username + ".user",
		} {
			_ = os.Remove(file) // a reboot removes the rest
		}
	}
}

// writePublic replaces a file that everyone may read, regardless of the umask, unless it has that content already.
func writePublic(path string, content []byte) error {
	if old, err := os.ReadFile(path); err == nil && bytes.Equal(old, content) {
		return nil
	}
	dir, staged := filepath.Dir(path), path+".new"
	if _, err := os.Stat(dir); err != nil {
		if err := errors.Join(os.MkdirAll(dir, 0o755), os.Chmod(dir, 0o755)); err != nil {
			return err
		}
	}
	if err := errors.Join(os.WriteFile(staged, content, 0o644), os.Chmod(staged, 0o644)); err != nil {
		return err
	}
	return os.Rename(staged, path)
}
