//go:build integration

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/machine"
)

// The builds of restic and the S3 server that .ci/run installs.
const (
	debianRestic = "/usr/bin/restic"
	condaRestic  = "/opt/restic/bin/restic"
	seaweedFS    = "/opt/seaweedfs/bin/weed"
)

// guideRepository is the location that the guides use.
const guideRepository = "s3:https://s3.example.com/shop"

// backupHosts is a cluster whose nodes can pause children and run restic.
type backupHosts struct {
	volumeHosts
	repository string
}

func requirePrograms(t testing.TB, names ...string) {
	t.Helper()
	for _, name := range names {
		if _, err := exec.LookPath(name); err != nil {
			t.Skip("needs ", name)
		}
	}
}

// newBackupHosts prepares three nodes and a repository in a directory. Each run of restic records its process ID
// in restic.pid.
func newBackupHosts(t testing.TB, servers int, restic, settings string) *backupHosts {
	requirePrograms(t, restic)
	t.TempDir() // the first call registers the removal of all directories, which must follow the exit of the commands
	cgroup := machine.TempCgroup(t)
	t.Cleanup(func() { // after the nodes are killed
		_ = os.WriteFile(cgroup+"/cgroup.kill", []byte("1"), 0) // since Linux 5.14
		await.True(t, "the commands exit", func() bool {
			events, _ := os.ReadFile(cgroup + "/cgroup.events")
			return strings.Contains(string(events), "populated 0")
		})
	})
	h := &backupHosts{volumeHosts: volumeHosts{harness.New(t, harness.Config{
		Servers: servers, Volumes: true, Uploads: true, Secrets: true, Settings: fmt.Sprintf("exec: {cgroup: %q, %s}", cgroup, settings),
		Timing: harness.Lease(time.Second, 10*time.Second), ShutdownTimeout: time.Minute,
	})}}
	h.Write("bin/restic", fmt.Sprintf("#!/bin/sh\necho $$ > %s\nexec %s \"$@\"\n", h.Path("restic.pid"), restic))
	for _, name := range h.Names() {
		h.Node(name).Env = []string{"PATH=" + h.Path("bin") + ":" + os.Getenv("PATH")}
	}
	h.Write("backup.env", h.example("guides/backups.md", "RESTIC_PASSWORD="))
	h.repository = h.Path("storage/repository")
	h.createRepository()
	return h
}

// createRepository copies an empty repository with the guide's password. Its key has a cheap derivation, where
// that of restic init takes half a second in every call.
func (h *backupHosts) createRepository() {
	h.Must(os.CopyFS(h.repository, os.DirFS("testdata/restic")))
	for _, dir := range []string{"data", "index", "locks", "snapshots"} {
		h.Must(os.Mkdir(filepath.Join(h.repository, dir), 0o700))
	}
}

// useS3 starts SeaweedFS on loopback, and chooses a repository in it that does not exist yet.
func (h *backupHosts) useS3() {
	requirePrograms(h, seaweedFS)
	h.Write("s3/users.json", `{"identities": [{"name": "shop", "credentials": [{"accessKey": "shop", "secretKey": "the-key-of-the-bucket"}], "actions": ["Admin", "Read", "Write", "List"]}]}`)
	args := []string{"server", "-s3", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-dir=.", "-s3.config=users.json", "-master.volumeSizeLimitMB=256", "-master.telemetry=false", "-volume.max=32"}
	var addr string
	for _, flag := range []string{"master.port", "master.port.grpc", "volume.port", "volume.port.grpc", "filer.port", "filer.port.grpc", "s3.port.grpc", "s3.port"} {
		addr = machine.Addr()
		_, port, _ := net.SplitHostPort(addr)
		args = append(args, "-"+flag+"="+port)
	}
	ctx, cancel := context.WithCancel(context.Background())
	weed := exec.CommandContext(ctx, seaweedFS, append(args, "-s3.port.iceberg=0")...)
	log, err := os.Create(h.Path("s3/log"))
	h.Must(err)
	weed.Dir, weed.Stderr, weed.SysProcAttr = h.Path("s3"), log, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	started, ended := make(chan error), make(chan struct{})
	go func() {
		defer close(ended)
		// Pdeathsig is sent when the starting thread ends. Unless it is locked here, the launcher of
		// another cluster can take that thread and end it.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		started <- weed.Start()
		_ = weed.Wait()
	}()
	h.Cleanup(func() { cancel(); <-ended; log.Close() })
	h.Must(<-started)
	await.Nil(h, "SeaweedFS listens", func() error {
		if _, err := harness.Get(addr + "/status"); err != nil {
			output, _ := os.ReadFile(log.Name())
			return fmt.Errorf("%w; its log:\n%s", err, output)
		}
		return nil
	})
	h.repository = "s3:http://" + addr + "/shop"
}

var guideBlock = regexp.MustCompile("(?ms)^( *)```\\w*\n(.*?)^ *```")

// example returns the first block of a page in docs that contains a text.
func (h *backupHosts) example(page, text string) string {
	h.Helper()
	path, heading, _ := strings.Cut(page, "#")
	doc, err := os.ReadFile("../../docs/" + path)
	expect.NoError(h, err)
	_, section, _ := strings.Cut(string(doc), "# "+heading)
	for _, m := range guideBlock.FindAllStringSubmatch(section, -1) {
		if strings.Contains(m[2], text) {
			return strings.ReplaceAll("\n"+m[2], "\n"+m[1], "\n")[1:]
		}
	}
	h.Fatalf("no example in %s contains %q", page, text)
	panic("unreachable")
}

// step returns an example as a script for this cluster, which answers every question with yes.
func (h *backupHosts) step(page, text string) string {
	h.Helper()
	return "PATH=$PWD/bin:$PATH; export RESTIC_CACHE_DIR=$PWD/cache\n" + strings.NewReplacer(
		guideRepository, h.repository, "/var/lib/supnode", h.Node("n1").Data, "supnode volumes restore", "echo yes | supnode volumes restore",
	).Replace(h.example(page, text))
}

// pasteVariables returns a script that answers a page's prompts with the values of backup.env.
func (h *backupHosts) pasteVariables(page string) string {
	return "cut -d= -f2- backup.env > values; { " + h.step(page, "read -r") + "} < values\n"
}

// setUp sets up backups and waits for the first ones.
func (h *backupHosts) setUp() {
	h.Helper()
	h.Run(h.step("guides/backups.md", "backups setup"), "outside the cluster")
	h.awaitBackups()
}

func (h *backupHosts) decode(command string, into any) error {
	out, err := h.Try(command + " -o json")
	if err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return json.Unmarshal([]byte(out), into)
}

// awaitBackups waits until no backup is missing or has failed.
func (h *backupHosts) awaitBackups() {
	h.Helper()
	await.Nil(h, "every backup succeeds", func() error {
		var status sup.BackupStatus
		time.Sleep(200 * time.Millisecond) // starting programs without a pause would slow down the nodes
		err := h.decode("supnode backups list", &status)
		var newest time.Time
		for _, b := range status.Backups {
			if b.Method != sup.BackupOff && (b.Last.IsZero() || b.Failure != "") || b.Name == "state" && b.Last.Before(newest) {
				err = fmt.Errorf("%+v", b)
			} else if b.Last.After(newest) {
				newest = b.Last
			}
		}
		return err
	})
}

func (h *backupHosts) history(name string) []sup.Backup {
	h.Helper()
	var list struct{ Backups []sup.Backup }
	h.Must(h.decode("supnode backups history "+name, &list))
	return list.Backups
}

// destroy kills nodes and deletes their disks.
func (h *backupHosts) destroy(names ...string) {
	h.Helper()
	h.Kill(names...)
	for _, name := range names {
		n := h.Node(name)
		h.Await(fmt.Sprintf("rm -rf %s %s/*", n.Data, n.Volumes())) // its commands may still be writing
	}
}
