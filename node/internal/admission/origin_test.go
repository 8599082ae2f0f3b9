package admission

import (
	"testing"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

func (w *world) applyFrom(origin sup.Origin) fsm.Command {
	cmd := w.childOf(`"command": "/db"`)
	cmd.ApplyManifest.Spec.Origin, cmd.ApplyManifest.Spec.Compose = &origin, origin.Directory != ""
	return cmd
}

func TestManifestOfAnotherRepositoryCannotReplaceAnApp(t *testing.T) {
	w := newWorld(t)
	florist, dentist := sup.Origin{Remote: "git.test/florist", Tracked: true}, sup.Origin{Remote: "git.test/dentist"}
	w.deploy(w.childOf(`"command": "/db", "args": ["first"]`))
	w.deploy(w.applyFrom(sup.Origin{Remote: "git.test/dotfiles"})) // Git does not track the file
	w.deploy(w.applyFrom(florist))
	refused := func(when string) {
		t.Helper()
		w.wantRefusal(when, w.applyFrom(dentist), "git.test/florist", "git.test/dentist", "--confirm-origin")
	}
	refused("a running app")
	w.deploy(w.childOf(`"command": "/db", "args": ["from stdin"]`))
	refused("after a request without an origin")
	w.deploy(fsm.Command{Rollback: &fsm.Rollback{Name: "shop", Revision: 1}})
	refused("after a rollback")
	w.do(fsm.Command{StopSupervisor: &fsm.StopSupervisor{Name: "shop"}})
	refused("a stopped app")

	w.deploy(w.applyFrom(sup.Origin{Remote: dentist.Remote, Confirmed: true}))
	w.deploy(fsm.Command{Rollback: &fsm.Rollback{Name: "shop", Revision: 2}})
	w.wantRefusal("the confirmed repository, also after a rollback", w.applyFrom(dentist))
	w.wantRefusal("the first repository", w.applyFrom(florist))
	w.wantRefusal("a third repository", w.applyFrom(sup.Origin{Remote: "git.test/baker"}), "--confirm-origin")
}

func checkout(remote, dir string, files ...string) sup.Origin {
	return sup.Origin{
		Repository: remote + "/deploy", Remote: remote, Tracked: true, Directory: dir, Files: files,
		NamedAfterDirectory: true, Explicit: true,
	}
}

func TestProjectNamedAfterItsDirectoryCannotReplaceAnother(t *testing.T) {
	w := newWorld(t)
	shop := checkout("git.test/shop", "/ci/deploy", "compose.yaml", "prod.yaml")
	w.deploy(w.childOf(`"command": "/db"`))
	w.wantRefusal("an app from a manifest", w.applyFrom(shop), "from a manifest", "-p NEW_NAME", "-p shop")
	named := shop
	named.NamedAfterDirectory = false
	w.deploy(w.applyFrom(named))
	w.wantRefusal("another checkout", w.applyFrom(checkout("git.test/shop", "/home/deploy", "compose.yaml")))
	w.wantRefusal("another file", w.applyFrom(checkout("git.test/shop", "/ci/deploy", "monitoring.yaml")),
		"compose.yaml and prod.yaml", "-p NEW_NAME")
	w.wantRefusal("stdin", w.applyFrom(sup.Origin{Repository: shop.Repository, Directory: shop.Directory, NamedAfterDirectory: true}))
	w.wantRefusal("another directory", w.applyFrom(sup.Origin{Directory: "/blog/deploy", NamedAfterDirectory: true}), "-p NEW_NAME")

	mirror := checkout("git.test/mirror", "/ci/deploy", "compose.yaml")
	w.wantRefusal("another repository", w.applyFrom(mirror), "git.test/shop/deploy", "-p NEW_NAME", "--confirm-origin")
	mirror.Confirmed = true
	w.deploy(w.applyFrom(mirror))
	w.wantRefusal("the first repository", w.applyFrom(shop))
}

func TestSecondCheckoutCannotRunAProjectTwice(t *testing.T) {
	w := newWorld(t)
	as := func(name sup.Name, isNamed bool, file string) fsm.Command {
		origin := checkout("git.test/shop", "/other/deploy", file)
		origin.NamedAfterDirectory = !isNamed
		cmd := w.applyFrom(origin)
		cmd.ApplyManifest.Spec.Name = name
		return cmd
	}
	w.deploy(w.applyFrom(checkout("git.test/shop", "/ci/deploy", "compose.yaml")))
	w.wantRefusal("a running project", as("acme", false, "compose.yaml"), "-p shop", "-p acme")
	w.deploy(as("shop", true, "compose.yaml"))
	w.do(fsm.Command{StopSupervisor: &fsm.StopSupervisor{Name: "shop"}})
	w.wantRefusal("a stopped project that was updated with -p", as("acme", false, "compose.yaml"), "-p shop")
	w.wantRefusal("another file", as("acme", false, "staging.yaml"))
	w.deploy(as("acme", true, "compose.yaml"))
	w.wantRefusal("the confirmed copy", as("acme", false, "compose.yaml"))
}
