//go:build integration

package upgrade

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/machine"
)

// fixture is the data directory of a server that wrote the given format and was killed. See
// testdata/README.md.
func fixture(version int) string { return fmt.Sprintf("testdata/data_dir.v%d.tar.gz", version) }

// tree uses features of format 2.
const tree = `{"name": "app", "restart_intensity": {"exceeded": "wait"}, "children": [
	{"id": "db", "names": ["primary"], "behavior": "exec", "args": [{"command": "/bin/sleep", "args": ["1000"]}]},
	{"id": "tier", "supervisor": {"children": [
		{"id": "w", "count": 2, "behavior": "exec", "args": [{"command": "/bin/sleep", "args": ["1000"]}]}]}}]}`

// scheduled uses features of format 3. Its job is due once a year.
const scheduled = `{"name": "cron", "children": [
	{"id": "report", "schedule": {"cron": "0 3 1 1 *"}, "behavior": "exec", "args": [{"command": "/bin/true"}]},
	{"id": "w", "count": 1, "behavior": "exec", "args": [{"command": "/bin/sleep", "args": ["1000"]}]}]}`

// delivered uses features of format 4. It prints a file of its bundle and a secret.
const delivered = `name: site
children:
  - id: web
    per_node: true
    bundle: ./dist
    command: /bin/sh
    args: [-c, 'echo "$(cat page) $PASSWORD"; exec sleep 1000']
    secrets: {PASSWORD: db}
`

// stateful uses features of format 5. Each start adds a line to a file in its volume, and prints the file.
const stateful = `name: store
children:
  - id: db
    command: /bin/sh
    dir: ${VOLUME:data}
    args: [-c, 'echo start >> starts; xargs < starts; exec sleep 1000']
    volumes: [data]
`

// expanded uses features of format 6. It prints a variable that contains a secret.
const expanded = `name: expanded
children:
  - id: app
    command: /bin/sh
    args: [-c, 'echo "$URL"; exec sleep 1000']
    secrets: {PASSWORD: db}
    env: {URL: "postgres://app:${PASSWORD}@db"}
`

// manifests were started in every fixture; "ended" was stopped.
var manifests = []map[string]any{
	{"name": "shop", "strategy": "one_for_all", "restart_intensity": map[string]any{"max_restarts": 7, "within": "1m"}, "children": []any{sleeper("web"), sleeper("mail")}},
	{"name": "jobs", "strategy": "simple_one_for_one", "child_template": sleeper("")},
	{"name": "ended", "children": []any{sleeper("w")}},
}

func sleeper(id string) map[string]any {
	c := map[string]any{"behavior": "exec", "args": []any{map[string]any{"command": "/bin/sleep", "args": []string{"1000"}}}}
	if id != "" {
		c["id"] = id
	}
	return c
}

// The data of every released format opens whole and can be upgraded, and its backups stay readable (E1).
// With -update, the last release writes the fixture of its format, unless that exists.
func TestReleasedDataOpens(t *testing.T) {
	t.Parallel()
	for version := 1; version <= cluster.LastRelease.Format; version++ {
		t.Run(fmt.Sprint("v", version), func(t *testing.T) {
			t.Parallel()
			testReleasedData(t, version)
		})
	}
}

// A format begins only after the previous one was released, so this also notices a release that was
// never recorded.
func TestEveryReleasedFormatHasAFixture(t *testing.T) {
	if recorded := cluster.LastRelease.Format; recorded < format.Version-1 {
		t.Errorf("cluster.LastRelease has format %d, but format %d has begun; record the release", recorded, format.Version)
	}
	for version := 1; version <= cluster.LastRelease.Format; version++ {
		if _, err := os.Stat(fixture(version)); err != nil {
			t.Errorf("format %d has no fixture: %v", version, err)
		}
	}
}

func testReleasedData(t *testing.T, version int) {
	_, missing := os.Stat(fixture(version))
	if expect.Updating() && missing != nil && version == cluster.LastRelease.Format {
		writeFixture(t)
	}
	program := "cmd/supnode"
	if version >= 7 {
		program = bankProgram
	}
	c := one(t, machine.Program(t, program), version)
	ctx := deadline(t)
	n := c.Node("n1")
	unpack(t, fixture(version), c)
	shell, client := asAdmin(c, version)
	defer client.Close()
	supnode := shell.CLI
	supnode("node", "adopt", n.Data) // it was copied to another disk
	expect.NoError(t, c.Start(ctx))
	if version > 1 { // older fixtures store the default lease
		supnode("cluster", "set", "lease_ttl="+machine.Lease.String())
	}
	checkFixture(ctx, t, c, version, 2)

	backup := filepath.Join(t.TempDir(), "backup")
	supnode("snapshot", "save", backup)
	supnode("cluster", "upgrade")
	shell.Run("supnode cluster show -o json", fmt.Sprintf(`"version": %d`, format.Version))
	checkFixture(ctx, t, c, version, 2)

	// The next start reads entries of both formats.
	expect.NoError(t, n.Kill())
	_, _ = n.Wait(ctx) // it reports the kill
	expect.NoError(t, c.Start(ctx))
	checkFixture(ctx, t, c, version, 3)

	if is := supnode("snapshot", "inspect", backup); !strings.Contains(is, fmt.Sprint("version      ", version)) {
		t.Errorf("the backup from before the upgrade:\n%s", is)
	}
	expect.NoError(t, client.StartSupervisor(ctx, map[string]any{"name": "new", "stop_order": "together", "children": []any{sleeper("w")}}, "new"))
	if version >= 7 {
		resumeActors(ctx, c, shell)
		restoreBackup(c, shell)
	}
	if version >= 8 {
		restoreRetainedKey(ctx, c, shell)
	}
}

// asAdmin returns a shell and a client that have the admin token of the format's fixture, if it has one.
func asAdmin(c *harness.Cluster, version int) (*harness.Shell, *cluster.Client) {
	client := c.Client()
	if version >= 7 {
		client.Token = adminToken
	}
	env := []string{"BINARY=" + c.Binary, "SUPNODE_ADDR=http://" + c.Node("n1").Admin, "SUPNODE_TOKEN=" + client.Token}
	return harness.NewShell(c.TB, c.Dir, func() []string { return env }), client
}

// checkFixture checks everything that writeFixture stored. starts is how often the node has started.
func checkFixture(ctx context.Context, t *testing.T, c *harness.Cluster, version int, starts int) {
	t.Helper()
	shell, client := asAdmin(c, version)
	defer client.Close()
	supnode := shell.CLI
	await.Nil(t, "the children to restart", func() error {
		now := map[string]int{}
		for _, s := range []string{"shop", "jobs"} {
			children, err := client.Children(ctx, s)
			if err != nil {
				return err
			}
			for _, child := range children {
				if child.Status == "running" {
					now[s]++
				}
			}
		}
		if want := map[string]int{"shop": 2, "jobs": 2}; !maps.Equal(now, want) {
			return fmt.Errorf("%v run, want %v", now, want)
		}
		return nil
	})
	if ended, err := client.Supervisor(ctx, "ended"); err != nil || ended.Status != "stopped" {
		t.Errorf("the stopped supervisor is %+v, %v", ended, err)
	}
	if is := supnode("sup", "show", "shop"); !strings.Contains(is, "one_for_all") || !strings.Contains(is, "limit 7 in 1m") {
		t.Errorf("shop has changed:\n%s", is)
	}
	for _, m := range manifests {
		if err := client.StartSupervisor(ctx, m, m["name"].(string)); err != nil {
			t.Errorf("retry of a request that the release executed: %v", err)
		}
	}
	if version >= 2 {
		for command, want := range map[string]string{
			"children checkpoint get app/tier/w.1": "offset 42", "children show app/tier/w.2": "stopped", "names list": "primary",
		} {
			if got := supnode(strings.Fields(command)...); !strings.Contains(got, want) {
				t.Errorf("supnode %s printed %q, want %q", command, got, want)
			}
		}
	}
	if version >= 3 {
		revision := "create"
		if version == 3 { // later formats record no revision for scaling
			revision = "start w.2"
		}
		for command, want := range map[string]string{"schedules history cron/report": "succeeded", "sup history cron": revision, "ps cron": "w.2"} {
			if got := supnode(strings.Fields(command)...); !strings.Contains(got, want) {
				t.Errorf("supnode %s printed %q, want %q", command, got, want)
			}
		}
	}
	if version >= 4 {
		shell.Await("supnode logs site/web", "from the bundle hunter2")
	}
	if version >= 5 {
		shell.Await("supnode logs store/db", "start"+strings.Repeat(" start", starts-1))
	}
	if version >= 6 {
		shell.Await("supnode logs expanded/app", "postgres://app:hunter2@db")
		shell.Run("supnode notify show", "http://127.0.0.1")
	}
	if version >= 7 {
		checkMessages(shell)
		checkBackups(shell)
		checkTokens(shell)
	}
	if version >= 8 {
		checkRetainedKey(shell)
	}
	if version >= 9 {
		checkPortal(shell)
	}
	if version >= 10 {
		checkScheduledBehavior(shell)
	}
	if version >= 12 {
		checkLastingState(shell)
	}
}

// writeFixture lets the last release store the features of every format.
func writeFixture(t *testing.T) {
	version := cluster.LastRelease.Format
	c := one(t, buildReleasedBank(t), version)
	configureTokensFile(c)
	ctx := deadline(t)
	expect.NoError(t, c.Start(ctx))
	shell, client := asAdmin(c, version)
	defer client.Close()
	for _, m := range manifests {
		expect.NoError(t, client.StartSupervisor(ctx, m, m["name"].(string)))
	}
	for range 2 {
		_, err := client.Do(ctx, http.MethodPost, "/v1/supervisors/jobs/children", nil, map[string]any{"args": []any{}}, nil, "")
		expect.NoError(t, err)
	}
	expect.NoError(t, client.StopSupervisor(ctx, "ended", ""))

	expect.NoError(t, client.StartSupervisor(ctx, json.RawMessage(tree), "app"))
	state := filepath.Join(t.TempDir(), "state")
	expect.NoError(t, os.WriteFile(state, []byte("offset 42"), 0o600))
	shell.CLI("children", "checkpoint", "put", "app/tier/w.1", state)
	shell.CLI("children", "stop", "app/tier/w.2")

	expect.NoError(t, client.StartSupervisor(ctx, json.RawMessage(scheduled), "cron"))
	shell.CLI("schedules", "run", "cron/report")
	await.Nil(t, "the run to finish", func() error {
		if runs := shell.CLI("schedules", "history", "cron/report"); !strings.Contains(runs, "succeeded") {
			return errors.New(runs)
		}
		return nil
	})
	shell.CLI("scale", "cron/w", "2")

	dir := t.TempDir()
	expect.NoError(t, os.CopyFS(dir, fstest.MapFS{"site.yaml": {Data: []byte(delivered)}, "dist/page": {Data: []byte("from the bundle")}}))
	_, err := client.Do(ctx, http.MethodPut, "/v1/secrets/db", nil, []byte("hunter2"), nil, "")
	expect.NoError(t, err)
	shell.CLI("apply", filepath.Join(dir, "site.yaml"))

	shell.CLI("apply", c.Write("store.yaml", stateful))
	shell.Await("supnode logs store/db", "start")

	shell.CLI("apply", c.Write("expanded.yaml", expanded))
	webhook := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer webhook.Close()
	shell.CLI("notify", "set", webhook.URL)

	writeActors(ctx, c, shell)
	writeBackups(shell)
	writeTokens(shell)
	writeRetainedKey(ctx, c, shell)
	writePortal(ctx, c, shell, client)
	writeScheduledBehavior(c, shell)
	writeLastingState(c, shell)
	expect.NoError(t, c.Node("n1").Kill())
	pack(t, fixture(version), c)
}

func pack(t *testing.T, file string, c *harness.Cluster) {
	var packed bytes.Buffer
	z, err := gzip.NewWriterLevel(&packed, gzip.BestCompression)
	expect.NoError(t, err)
	w := tar.NewWriter(z)
	data := c.Node("n1").Data
	archives, err := fs.Glob(os.DirFS(data), "bundles/*")
	expect.NoError(t, err)
	names := append([]string{"state.db", "raft/raft.db"}, archives...)
	inVolumes, err := fs.Glob(os.DirFS(c.Node("n1").Volumes()), "n1/*/data/*/*")
	expect.NoError(t, err)
	lastUses, err := fs.Glob(os.DirFS(c.Node("n1").Volumes()), "n1/*/data/*.used")
	expect.NoError(t, err)
	for _, name := range append(inVolumes, lastUses...) {
		names = append(names, volumesPrefix+name)
	}
	names = append(append(names, "view"), repositoryFiles(c)...)
	for _, name := range names {
		b, err := os.ReadFile(fixturePath(c, name))
		expect.NoError(t, err)
		expect.NoError(t, w.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(b))}))
		_, err = w.Write(b)
		expect.NoError(t, err)
	}
	expect.NoError(t, errors.Join(w.Close(), z.Close(), os.WriteFile(file, packed.Bytes(), 0o644)))
}

// volumesPrefix marks the files of a fixture that belong in exec.volumes instead of the data directory.
const volumesPrefix = "volumes/"

func fixturePath(c *harness.Cluster, name string) string {
	if strings.HasPrefix(name, repository+"/") {
		return c.Path(name)
	}
	n := c.Node("n1")
	if rest, ok := strings.CutPrefix(name, volumesPrefix); ok {
		return filepath.Join(n.Volumes(), rest)
	}
	return filepath.Join(n.Data, name)
}

func unpack(t *testing.T, file string, c *harness.Cluster) {
	t.Helper()
	f, err := os.Open(file)
	expect.NoError(t, err)
	defer f.Close()
	z, err := gzip.NewReader(f)
	expect.NoError(t, err)
	for r := tar.NewReader(z); ; {
		h, err := r.Next()
		if err == io.EOF {
			return
		}
		expect.NoError(t, err)
		b, err := io.ReadAll(r)
		expect.NoError(t, err)
		path := fixturePath(c, h.Name)
		expect.NoError(t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, b, 0o600)))
	}
}

// one prepares a one-node cluster for the data of a format without starting it.
func one(t *testing.T, binary string, version int) *harness.Cluster {
	t.Helper()
	c := harness.New(t, harness.Config{Binary: binary, Nodes: 1,
		Uploads: version >= 4, Secrets: version >= 4, Volumes: version >= 5})
	if version == 1 { // its lease cannot change
		c.Must(c.Node("n1").Configure("cluster: {lease_ttl: 3s}"))
	}
	if version >= 9 {
		c.Must(c.Node("n1").Configure(fmt.Sprintf("routes: {http: %q}", machine.Addr())))
	}
	return c
}
