//go:build linux

package guardian

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/supnode/supnode/node/internal/guardian/internal/account"
	sup "github.com/supnode/supnode/supervisor"
)

// volumeVariable begins ${VOLUME:name}, which stands for the directory of a named volume.
const volumeVariable = "${VOLUME:"

func (p Program) namedVolumes() (mounts []sup.Mount) {
	for _, text := range p.Volumes {
		if m := sup.ParseMount(text); m.Volume != "" {
			mounts = append(mounts, m)
		}
	}
	return mounts
}

// withoutVolumes prepares a program for the checks that precede the opening of its volumes. known is false
// if the executable may lie in a volume, so that those checks cannot find it yet.
func (p Program) withoutVolumes(c Config) (_ Program, known bool, err error) {
	switch {
	case len(p.namedVolumes()) == 0:
		return p, true, nil
	case c.NamedVolumes == nil:
		return p, true, errors.New("this node has no named volumes")
	}
	inVolume := func(path *string) bool { return strings.Contains(*path, volumeVariable) }
	if inVolume(&p.Dir) {
		p.Dir = "/"
	}
	needsVolume := inVolume(new(p.Env["PATH"])) || slices.ContainsFunc(p.programs(), inVolume)
	known = p.Image != "" || !needsVolume
	return p, known, c.NamedVolumes.Check()
}

// checkOwners is the preflight check of the volumes that a command of a top-level supervisor has on this node.
func checkOwners(args []json.RawMessage, c Config, n sup.Name) error {
	p, err := ParseProgram(args)
	if err != nil || p.Image != "" || len(p.namedVolumes()) == 0 {
		return err
	}
	who, _, err := p.user(c, sup.Key{})
	for _, m := range p.namedVolumes() {
		if dir := c.NamedVolumes.Current(sup.Key{Supervisor: n, Child: m.Volume}); err == nil && dir != "" && !p.adopts(c.pool, dir, who) {
			err = checkOwner(m.Volume, dir, who)
		}
	}
	return err
}

// adopts reports whether a volume must change its owner for a command. An app may have another account on each host, so
// that happens whenever such an account is the old or the new owner, unless the volume is meant to be shared.
func (p Program) adopts(pool *account.Pool, dir string, who *account.Credentials) bool {
	info, err := os.Stat(dir)
	if err != nil || who == nil || who.UID == 0 {
		return false
	}
	owner := info.Sys().(*syscall.Stat_t).Uid
	isShared := info.Mode()&0o002 != 0 || info.Mode()&0o020 != 0 && p.Group != ""
	switch {
	case owner == who.UID:
		return false
	case pool.Has(who):
		return account.IsPoolID(owner) || !isShared
	}
	return account.IsPoolID(owner) && !isShared
}

// belongsToAnApp reports whether the owner of a volume is the account of an app on some host.
func belongsToAnApp(dir string) bool {
	info, err := os.Stat(dir)
	return err == nil && account.IsPoolID(info.Sys().(*syscall.Stat_t).Uid)
}

// checkOwner refuses a volume that only another user can write to.
func checkOwner(name sup.ChildID, dir string, who *account.Credentials) error {
	info, err := os.Stat(dir)
	if err != nil {
		return err
	}
	uid, _ := who.Owner()
	if uid < 0 {
		uid = os.Geteuid()
	}
	if owner := int(info.Sys().(*syscall.Stat_t).Uid); uid != 0 && uid != owner && info.Mode()&0o022 == 0 {
		return fmt.Errorf("volume %s belongs to user %d, but the command runs as user %d; set user, or change the owner of %s",
			name, owner, uid, dir)
	}
	return nil
}

// withVolumes returns a program that refers to the directories of its named volumes.
func (p Program) withVolumes(dirs map[sup.ChildID]string) Program {
	if len(dirs) == 0 {
		return p
	}
	var variables []string
	for _, m := range p.namedVolumes() {
		variables = append(variables, volumeVariable+string(m.Volume)+"}", cmp.Or(m.Target, dirs[m.Volume]))
	}
	p = p.expand(strings.NewReplacer(variables...))
	for i, text := range p.Volumes {
		if name := sup.ParseMount(text).Volume; name != "" {
			p.Volumes[i] = dirs[name] + text[len(name):]
		}
	}
	return p
}

// allowVolumes adds the directories of the task's named volumes to the paths that it may mount.
func (b *taskBundles) allowVolumes(allow Allow) Allow {
	for _, dir := range b.volumes {
		if real, err := filepath.EvalSymlinks(dir); err == nil {
			allow = append(slices.Clip(allow), quoteGlob(real))
		}
	}
	return allow
}
