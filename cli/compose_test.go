package cli

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestNewVolumesKeepsOnlyTheDeployedUploads(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("needs git")
	}
	dir := t.TempDir()
	checkout := exec.Command("sh", "-ec", `umask 022; git init -q --template=; mkdir src db; echo 1 | tee src/app > db/seed; git add .
		echo 'services: {web: {image: x, volumes: ["./src:/src", "./db:/db"]}}' > compose.yaml`)
	checkout.Dir, checkout.Env = dir, []string{"PATH=" + os.Getenv("PATH")}
	if out, err := checkout.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	const (
		srcUpload, srcVolume = `"${FILES_DIR}/src:/src:ro"`, `"src:/src"`
		dbUpload, dbVolume   = `"${FILES_DIR}/db:/db:ro"`, `"db:/db"`
		deployed             = `200 {"name": "shop", "compose": true, "children": [{"id": "web", "behavior": "exec",
			"args": [{"image": "x", "volumes": [` + srcUpload + `, "/srv/db:/db"]}]}]}`
	)
	for name, c := range map[string]struct {
		flag, export string
		mounts       []string // nil if apply must fail before it sends a manifest
	}{
		"without the flag":  {"", deployed, []string{srcUpload, dbUpload}},
		"with the flag":     {"--new-volumes", deployed, []string{srcUpload, dbVolume}},
		"no manifest kept":  {"--new-volumes", `404 {"status": 404, "code": "not_retained"}`, []string{srcVolume, dbVolume}},
		"unreadable export": {"--new-volumes", `403 {"status": 403, "code": "forbidden"}`, nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const dryRun = "PUT /v1/supervisors/shop?dry_run=true&keep_images=true"
			node, addr := fakeNode(t, map[string]string{
				"GET /v1/supervisors/shop":          `200 {"name": "shop", "status": "running", "compose": true}`,
				"GET /v1/supervisors/shop/manifest": c.export,
				"GET /v1/volumes":                   `200 {"volumes": []}`,
				"GET /v1/bundles":                   `200 {"bundles": []}`,
				dryRun:                              `200 {"changes": []}`,
				dryRun + "&new_volumes=true":        `200 {"changes": []}`,
			})
			status, _, errs := run(t, "apply --dry-run -p shop "+c.flag+" "+filepath.Join(dir, "compose.yaml")+addr, "")
			_, sent, wasSent := strings.Cut(strings.Join(node.asked, "\n"), dryRun)
			if valid := c.mounts != nil; (status == 0) != valid || wasSent != valid {
				t.Fatalf("status %d after the requests %q: %s", status, node.asked, errs)
			}
			for _, mount := range c.mounts {
				if !strings.Contains(sent, mount) {
					t.Errorf("the manifest lacks the mount %s: %s", mount, sent)
				}
			}
		})
	}
}
