package daemon

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/supnode/supnode/cli/internal/config"
	"github.com/supnode/supnode/internal/host/durable"
	"github.com/supnode/supnode/internal/host/fileperm"
)

// Directories of the packaged install.
const (
	serviceConfigDir = "/etc/supnode"
	serviceDataDir   = "/var/lib/supnode"
)

// ShareWithService lets the packaged service read files that root created in its config directory,
// and enter the directories that lead to them. Files elsewhere are left alone.
func ShareWithService(paths ...string) error {
	gid, found := fileperm.ServiceGroup()
	if !found || os.Geteuid() != 0 {
		return nil
	}
	for _, path := range paths {
		access := os.FileMode(0o040)
		for at := realPath(path); strings.HasPrefix(at+"/", serviceConfigDir+"/"); at, access = filepath.Dir(at), 0o050 {
			info, err := os.Stat(at)
			if err == nil && at == serviceConfigDir && info.Mode()&0o001 != 0 {
				break // as the package installed it
			}
			if err == nil {
				err = errors.Join(os.Chown(at, -1, gid), os.Chmod(at, info.Mode()&^0o070|access), durable.Sync(at))
			}
			if err != nil {
				return fmt.Errorf("make %s readable by the supnode service: %w", path, err)
			}
		}
	}
	return nil
}

// realPath returns an absolute path without symbolic links, or "" if the file does not exist.
func realPath(path string) string {
	path, _ = filepath.Abs(path)
	path, _ = filepath.EvalSymlinks(path)
	return path
}

// nodeUser returns the user that a node runs as, judging by its data directory.
func nodeUser(dataDir string) (*user.User, error) {
	info, err := os.Stat(dataDir)
	switch {
	case err == nil:
		return user.LookupId(fmt.Sprint(info.Sys().(*syscall.Stat_t).Uid))
	case dataDir == serviceDataDir: // systemd creates it at the first start
		return user.Lookup(fileperm.ServiceAccount)
	}
	return nil, err
}

// configFiles returns a config file and the files that a node reads because of it.
func configFiles(file string, cfg *config.Config) []string {
	files := []string{file, cfg.Admin.TokensFile, cfg.Node.Secrets.KeyFile}
	if f := cfg.Node.RPC.TLS; f != nil {
		files = append(files, f.CA, f.Cert, f.Key)
	}
	if f := cfg.Admin.TLS; f != nil {
		files = append(files, f.Cert, f.Key)
	}
	slices.Sort(files)
	return slices.DeleteFunc(slices.Compact(files), func(name string) bool { return name == "" })
}

// ShareConfig lets the packaged service read those of its files that root has copied to its config
// directory. It does nothing for a node that runs as another user, whose keys the service's group
// must not get.
func ShareConfig(file string, cfg *config.Config) error {
	u, err := nodeUser(cfg.Node.DataDir)
	if err != nil || u.Username != fileperm.ServiceAccount {
		return nil
	}
	unreadable := slices.DeleteFunc(configFiles(file, cfg), func(path string) bool { return inaccessible(u, path) == "" })
	if len(unreadable) > 0 && os.Geteuid() != 0 {
		return fmt.Errorf("only root can let the user %s read %s", u.Username, unreadable[0])
	}
	return ShareWithService(unreadable...)
}

// nodeUserWarnings finds problems that affect the node's user but not the one who runs the check.
func nodeUserWarnings(file string, cfg *config.Config) (warnings []string) {
	u, err := nodeUser(cfg.Node.DataDir)
	if err != nil || u.Uid == "0" || u.Uid == strconv.Itoa(os.Geteuid()) {
		return nil
	}
	for _, path := range configFiles(file, cfg) {
		if at := inaccessible(u, path); at != "" {
			warnings = append(warnings, fmt.Sprintf("the node's user %s cannot read %s; run: chgrp %s %s && chmod g+rX %[4]s",
				u.Username, path, u.Gid, at))
		}
	}
	if slices.ContainsFunc(cfg.Node.Exec.Users, func(name string) bool { return !slices.Contains([]string{u.Username, u.Uid, config.AutoUser}, name) }) {
		warnings = append(warnings, fmt.Sprintf("exec.users requires root, but the node's user is %s; "+
			"set User=root with systemctl edit supnode", u.Username))
	}
	return warnings
}

// inaccessible returns the file or parent directory whose mode keeps u from reading path, or "".
func inaccessible(u *user.User, path string) string {
	groups, _ := u.GroupIds()
	for at, need := realPath(path), os.FileMode(0o4); len(at) > 1; at, need = filepath.Dir(at), 0o1 {
		info, err := os.Stat(at)
		if err != nil {
			return ""
		}
		switch owner := info.Sys().(*syscall.Stat_t); {
		case fmt.Sprint(owner.Uid) == u.Uid:
			need <<= 6
		case slices.Contains(groups, fmt.Sprint(owner.Gid)):
			need <<= 3
		}
		if info.Mode()&need == 0 {
			return at
		}
	}
	return ""
}
