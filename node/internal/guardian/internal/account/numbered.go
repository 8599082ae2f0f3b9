//go:build linux

package account

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/supnode/supnode/internal/host/durable"
	"github.com/supnode/supnode/node/internal/guardian/internal/apptmp"
	sup "github.com/supnode/supnode/supervisor"
)

// The script setup-accounts creates the users supnode-app1, supnode-app2, … Release 0.13 gave them to apps in their
// order of arrival, and a host that cannot use derived IDs still does.
const (
	numberedPrefix = "supnode-app"
	// It asks for IDs in this range, by which a node recognizes the files of another host's accounts.
	firstNumberedID, lastNumberedID = 60801, 61100
)

var errOldGuardian = errors.New("all numbered accounts for apps on this node are taken, and its guardian " +
	"is too old for other accounts; run \"systemctl restart supnode\" on its host")

// readNumbers reads the records N.app.
func readNumbers(dir string) (map[sup.Name]int, error) {
	numbers := map[sup.Name]int{}
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		number, isRecord := strings.CutSuffix(e.Name(), ".app")
		n, notNumber := strconv.Atoi(number)
		if !isRecord || notNumber != nil {
			continue
		}
		app, err := os.ReadFile(filepath.Join(dir, e.Name()))
		if err != nil {
			return nil, err
		}
		numbers[sup.Name(strings.TrimSpace(string(app)))] = n
	}
	return numbers, err
}

func (p *Pool) numberedUser(n int) (*user.User, error) {
	return p.lookUp(numberedPrefix + strconv.Itoa(n))
}

// number returns the numbered account of an app, and records one for a new app.
func (p *Pool) number(app sup.Name) (*user.User, error) {
	if p.numbers[app] == 0 {
		n, former, err := p.freeNumber()
		if err == nil {
			err = durable.WriteFile(filepath.Join(p.host.Dir, strconv.Itoa(n)+".app"), []byte(app+"\n"))
		}
		if err != nil {
			return nil, err
		}
		delete(p.numbers, former)
		p.numbers[app] = n
	}
	return p.numberedUser(p.numbers[app])
}

// freeNumber returns an account that no app has had. Otherwise it retires that of an app which has neither commands
// nor volumes here, if possible one with an empty home. The next app can read what the former has left elsewhere,
// so a host that only waits for a new guardian prefers a derived ID, and otherwise reuses no more than 0.13 did.
func (p *Pool) freeNumber() (n int, former sup.Name, err error) {
	apps := map[int]sup.Name{}
	for app, n := range p.numbers {
		apps[n] = app
	}
	inUse := p.appsInUse()
	var withEmptyHome, withFiles []int
	for n = 1; ; n++ {
		u, err := p.numberedUser(n)
		if errors.As(err, new(user.UnknownUserError)) {
			break
		} else if err != nil {
			return 0, "", err
		}
		files, err := os.ReadDir(u.HomeDir)
		switch {
		case apps[n] == "" && errors.Is(err, os.ErrNotExist):
			return n, "", nil
		case apps[n] == "" || inUse[apps[n]] || p.hasVolumes(apps[n]):
		case len(files) == 0:
			withEmptyHome = append(withEmptyHome, n)
		default:
			withFiles = append(withFiles, n)
		}
	}
	if p.canDerive() && (p.derivesWithoutGuardian() || len(withEmptyHome) == 0) {
		return 0, "", errOldGuardian
	}
	idle := append(withEmptyHome, withFiles...)
	if len(idle) == 0 {
		return 0, "", fmt.Errorf("all %d accounts for apps on this node have commands or volumes; "+
			"to free one, delete the volumes of a removed app", n-1)
	}
	return idle[0], apps[idle[0]], p.retire(idle[0], apps[idle[0]])
}

// hasVolumes looks for VOLUMES/NODE/APP/NAME/COPY.
func (p *Pool) hasVolumes(app sup.Name) bool {
	if p.host.Volumes == "" {
		return false
	}
	copies, _ := fs.Glob(os.DirFS(p.host.Volumes), "*/"+string(app)+"/*/*") // a name has no special characters
	return len(copies) > 0
}

// retire keeps an app's home, temporary files and cached bundles from the next app that gets its account.
func (p *Pool) retire(n int, app sup.Name) error {
	u, err := p.numberedUser(n)
	if err != nil {
		return err
	}
	apptmp.MoveAside(idOf(u))
	if !p.host.CanMount || !p.host.GuardianIsCurrent() { // its commands have used the host's own directories
		for _, dir := range apptmp.Dirs() {
			if err := moveAsideFilesOf(idOf(u), filepath.Join(p.root, dir)); err != nil {
				return err
			}
		}
	}
	if p.host.Uploads != "" {
		trees, _ := fs.Glob(os.DirFS(p.host.Uploads), "*/*") // each node has a directory of trees
		for _, tree := range trees {
			if err := dismiss(filepath.Join(p.host.Uploads, tree), idOf(u)); err != nil {
				return err
			}
		}
	}
	if err := os.Remove(u.HomeDir); err == nil || errors.Is(err, os.ErrNotExist) { // it was empty
		return nil
	}
	retired := filepath.Join(p.host.Dir, "retired")
	if err := os.MkdirAll(retired, 0o700); err != nil {
		return err
	}
	return os.Rename(u.HomeDir, filepath.Join(retired, string(app)+"-"+rand.Text()))
}

// moveAsideFilesOf moves the entries of dir that a user owns into a new subdirectory, which that user cannot enter.
func moveAsideFilesOf(uid uint32, dir string) (err error) {
	entries, _ := os.ReadDir(dir) // not every host has the directory
	var closed string
	for _, e := range entries {
		if info, err := e.Info(); err != nil || info.Sys().(*syscall.Stat_t).Uid != uid {
			continue
		}
		if closed == "" {
			if closed, err = os.MkdirTemp(dir, "supnode-retired-"); err != nil {
				return err
			}
		}
		err := os.Rename(filepath.Join(dir, e.Name()), filepath.Join(closed, e.Name()))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return nil
}
