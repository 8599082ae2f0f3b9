package admission

import (
	"fmt"
	"strings"
	"testing"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

func TestImageFromTheCommandLineOutlastsEditsOfTheFile(t *testing.T) {
	// file returns an apply of a file that names the tag written, with --image if flag is set.
	file := func(w *world, written, flag string, ids ...string) fsm.Command {
		var children []string
		for _, id := range ids {
			children = append(children, fmt.Sprintf(`{"id": %q, "image": "r.test/web:%s"}`, id, written))
		}
		cmd := w.manifestOf(`"children": [` + strings.Join(children, ",") + `]`)
		if spec := &cmd.ApplyManifest.Spec; flag != "" {
			o := sup.ImageOverride{Written: sup.Image("r.test/web:" + written), Image: sup.Image("r.test/web:" + flag)}
			*spec = spec.WithImages(map[sup.Image]sup.Image{o.Written: o.Image})
			spec.ImageOverrides = []sup.ImageOverride{o}
		}
		return cmd
	}
	for name, c := range map[string]struct {
		then func(*world)
		want string
	}{
		"nothing else":       {func(*world) {}, "2"},
		"another --image":    {func(w *world) { w.deploy(file(w, "1", "3", "web")) }, "3"},
		"the file's own tag": {func(w *world) { w.deploy(file(w, "1", "1", "web")) }, "1"},
		"another tag":        {func(w *world) { w.deploy(file(w, "4", "", "web")) }, "1"},
		"an export":          {func(w *world) { w.deploy(file(w, "2", "", "web")) }, "2"},
		"a rollback":         {func(w *world) { w.deploy(fsm.Command{Rollback: &fsm.Rollback{Name: "shop", Revision: 1}}) }, "1"},
		"--pull": {func(w *world) {
			cmd := file(w, "1", "", "web")
			cmd.ApplyManifest.Pull = true
			w.deploy(cmd)
		}, "1"},
	} {
		w := newWorld(t)
		w.deploy(file(w, "1", "", "web"))
		w.deploy(file(w, "1", "2", "web"))
		c.then(w)
		w.deploy(file(w, "1", "", "web", "worker"))
		for _, id := range []sup.ChildID{"web", "worker"} {
			if command, _ := sup.ParseExecArgs(w.child(id).Spec.Args); !strings.HasPrefix(string(command.Image), "r.test/web:"+c.want+"@") {
				t.Errorf("after %s and an edit of the file, %s runs %s, want the tag %s", name, id, command.Image, c.want)
			}
		}
	}
}
