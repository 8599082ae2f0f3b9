package app

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/app/judge"
)

var actions = []Step{
	{"deploy", "deploy another version of the web app", seamless, noHost, (*world).deploy},
	{"deploy-crashing", "deploy a version that exits at once, and then a good one", seamless, noHost, deployBad("crashing")},
	{"deploy-failing", "deploy a version that answers 500, and then a good one", seamless, noHost, deployBad("failing")},
	{"deploy-missing", "deploy a tag that does not exist, and then a good one", seamless, noHost, deployBad("missing")},
	{"rollback", "deploy another version, and return to the previous one", seamless, noHost, (*world).rollBack},
	{"drain", "drain a node, undrain it and rebalance", seamless, oneHost, (*world).drain},
	{"upgrade", "install the binary again, and restart all nodes in place", seamless, noHost,
		command("cp bin/supnode bin/new; mv bin/new bin/supnode; supnode nodes restart --all")},
	{"renew-site", "replace the certificate of the site", seamless, noHost, command("supnode certificates renew " + site)},
	{"renew-nodes", "replace the certificates of the nodes", seamless, noHost, command("supnode tls renew --dir cluster n1 n2 n3")},
	{"backup", "back up the database", seamless, noHost, (*world).backUp},
	{"change-password", "change the database's secret, which restarts all of its users", disruptive, noHost, (*world).changePassword},
	{"restore", "back up the database, and restore that backup later", disruptive, databaseHost, (*world).restoreInPlace},
	{"old-disk", "boot the database's host with an old image of its volumes, and then with the right one", disruptive, databaseHost, (*world).bootOldDisk},
	{"lose-host", "destroy a host with its disk, and later add a blank one", disruptive, oneHost, (*world).loseHost},
	{"lose-database", "destroy the database's host, and restore the last backup", disruptive, databaseHost, (*world).loseHost},
}

func command(script string) func(*world, *host, time.Duration) error {
	return func(w *world, _ *host, _ time.Duration) error { return w.operate("%s", script) }
}

func (w *world) tagged(tag string) string {
	name, _, _ := strings.Cut(w.manifest.webImage, ":")
	return name + ":" + tag
}

// otherImage returns the good version of the web app that was not deployed last.
func (w *world) otherImage() string {
	if w.image == w.manifest.webImage {
		return w.tagged("next")
	}
	return w.manifest.webImage
}

func (w *world) apply(image string) error { return w.applyText(w.manifest.text, image) }

func (w *world) applyText(text, image string) error {
	m := w.manifest
	if err := os.WriteFile(m.file, []byte(strings.ReplaceAll(text, m.webImage, image)), 0o644); err != nil {
		return err
	}
	return w.rollOut("supnode apply %s # with %s", m.file, image)
}

// rollOut runs a command that begins a rollout, and records when it ran if it fails.
func (w *world) rollOut(format string, args ...any) error {
	start := w.now()
	err := w.operate(format, args...)
	w.failedRollout = nil
	if err != nil {
		w.failedRollout = &judge.Span{Start: start, End: w.now()}
	}
	return err
}

func (w *world) deploy(*host, time.Duration) error {
	w.image = w.otherImage()
	return w.apply(w.image)
}

func (w *world) rollBack(*host, time.Duration) error {
	if err := w.apply(w.image); err != nil { // makes this version the previous revision
		return err
	}
	if err := w.apply(w.otherImage()); err != nil {
		return err
	}
	return w.rollOut("supnode rollback shop")
}

func deployBad(tag string) func(*world, *host, time.Duration) error {
	return func(w *world, _ *host, _ time.Duration) (err error) {
		if w.apply(w.tagged(tag)) == nil {
			err = errors.New("the apply of a broken version succeeded")
		}
		return errors.Join(err, w.retry(func() error { return w.apply(w.image) }))
	}
}

func (w *world) drain(h *host, _ time.Duration) error {
	hasDatabase := slices.Contains(w.findDatabases(), h.name)
	err := w.operate("supnode drain --wait --timeout 4m %s", h.name)
	if hasDatabase && strings.Contains(errorText(err), "shop/db") {
		err = nil // the database stays with its volume, as documented
	}
	return errors.Join(err, w.undrain(h))
}

func (w *world) undrain(h *host) error {
	return errors.Join(w.insist("supnode nodes undrain %s", h.name), w.operate("supnode nodes rebalance; supnode wait shop --timeout 4m"))
}

func (w *world) backUp(*host, time.Duration) error {
	start := w.now()
	if err := w.operate("supnode backups run shop/pgdata"); err != nil {
		return err
	}
	w.lastBackup = start
	return nil
}

// newPassword returns the command that stores the next password.
func (w *world) newPassword() string {
	w.passwords++
	if w.Compose {
		return fmt.Sprintf("echo DB_PASSWORD=password%d > .env", w.passwords)
	}
	return fmt.Sprintf("printf password%d | supnode secrets put shop-db", w.passwords)
}

func (w *world) changePassword(*host, time.Duration) error {
	if w.Compose {
		return errors.Join(w.operate("%s", w.newPassword()), w.apply(w.image))
	}
	return w.operate("%s --restart", w.newPassword())
}

func (w *world) restoreInPlace(h *host, hold time.Duration) error {
	if err := w.backUp(nil, 0); err != nil {
		return err
	}
	w.sleep(hold)
	return w.restore(h)
}

// restore restores the newest backup on a host, and records which rows the operator has given up.
func (w *world) restore(to *host) error {
	out, err := shell(w.ctx, "supnode backups history shop/pgdata -o json 2> /dev/null")
	var list struct{ Backups []struct{ Began time.Time } }
	if err != nil || json.Unmarshal([]byte(out), &list) != nil || len(list.Backups) == 0 {
		return errors.Join(fmt.Errorf("no backup is listed: %s", out), err)
	}
	r := judge.Restore{Span: judge.Span{Start: w.now()}, Backup: max(w.lastBackup, list.Backups[0].Began.Sub(w.began))}
	err = w.operate("supnode volumes restore shop/pgdata --yes --node %s", to.name)
	w.record(func(h *judge.History, now judge.Time) {
		r.End = now
		h.Restores = append(h.Restores, r)
	})
	return err
}

// bootOldDisk makes a mistake that must not bring back old data. host.sh mounts NAME.old if that exists.
func (w *world) bootOldDisk(h *host, hold time.Duration) error {
	const age, bootTime = 130 * time.Second, 30 * time.Second // an image from the last minute of use can pass for current
	err := errors.Join(h.setPaused("1"), w.insist("cp -aT /proc/%s/root/var/lib/supnode-volumes %s.old", h.pid(), h.name), h.setPaused("0"))
	if err != nil || !w.sleep(age) {
		return err
	}
	if err := w.cutPower(h, 0); err != nil || !w.sleep(bootTime+hold) {
		return err
	}
	return errors.Join(h.powerOff(w.ctx), os.RemoveAll(h.name+".old"), h.powerOn(w.ctx))
}

// loseHost follows docs/operating/recovery.md. The site must serve from two hosts before it gets a third.
func (w *world) loseHost(h *host, hold time.Duration) error {
	hadDatabase := slices.Contains(w.findDatabases(), h.name)
	if err := errors.Join(w.backUp(nil, 0), h.powerOff(w.ctx)); err != nil {
		return err
	}
	w.sleep(hold)
	h.retired.Store(true)
	defer h.retired.Store(false)
	if err := w.insist("supnode nodes release %s", h.name); err != nil {
		return err
	}
	if hadDatabase {
		if err := w.restore(w.hosts[(slices.Index(w.hosts, h)+1)%len(w.hosts)]); err != nil {
			return err
		}
	}
	if err := w.await((*judge.History).Serving); err != nil {
		return err
	}
	if err := h.install(w.ctx); err != nil {
		return err
	}
	// An attempt that times out continues in the background, and the next one is refused.
	return w.insist(`supnode servers replace %[1]s || supnode servers list | grep -E '^%[1]s .* (follower|leader) +up'`, h.name)
}
