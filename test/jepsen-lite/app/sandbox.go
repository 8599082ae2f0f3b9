// Package app is an implementation detail that runs the README's web app and database on three hosts
// under random faults, and records what its visitors and its operator see. Package judge checks the
// record.
//
// Run executes the calling program again in a sandbox of new namespaces, so main or TestMain must begin with
// RunIfSandbox. The sandbox has no link to the machine's network, and writes only to its own file systems and
// to the directory of the evidence. Any number of runs can therefore share a machine.
package app

import (
	"context"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/app/judge"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/machine"
)

// Options describes a run.
type Options struct {
	Binary  string // of supnode; built from source if empty
	Seed    uint64
	Time    time.Duration // no round begins later than this after the first deploy; zero takes each step once
	Hold    time.Duration // of each fault; random if zero
	TTL     time.Duration // replaces the default lease
	Steps   []string      // from Select
	Compose bool
	Rerun   string
}

// An order is what Run passes to the sandbox, in the variable envOrder.
type order struct {
	Options
	Web, Source string
}

const (
	envOrder    = "SUPNODE_TEST_APP"
	historyFile = "history.json"
	// home is the working directory in the sandbox, which all hosts see.
	home = "/mnt"
)

//go:embed files
var files embed.FS

func file(name string) string {
	text, err := files.ReadFile("files/" + name)
	if err != nil {
		panic(err)
	}
	return string(text)
}

// CheckMachine returns an error that names a missing program or privilege.
func CheckMachine() error {
	const programs = "podman crun conmon catatonit busybox docker-registry iptables nft ip unshare nsenter losetup curl pebble restic"
	for program := range strings.FieldsSeq(programs) {
		if _, err := exec.LookPath(program); err != nil {
			return fmt.Errorf("the workload needs %s", program)
		}
	}
	if found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres"); found == nil {
		return errors.New("the workload needs Debian's postgresql")
	}
	cgroup, err := createCgroup()
	if err != nil {
		return err
	}
	return errors.Join(os.Remove(cgroup), cluster.CheckDisks())
}

func createCgroup() (string, error) {
	for _, mount := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/unified"} {
		if _, err := os.Stat(mount + "/cgroup.controllers"); err == nil && os.Geteuid() == 0 {
			return os.MkdirTemp(mount, "supnode-test-")
		}
	}
	return "", errors.New("the workload needs root and cgroup v2")
}

// Run performs a run, prints its steps to progress, and leaves the history and the logs in dir. It must be
// called from inside the module.
func Run(ctx context.Context, o Options, dir string, progress io.Writer) error {
	programs, err := os.MkdirTemp("", "jepsen-lite-app-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(programs)
	order, err := buildOrder(o, programs)
	if err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	cgroup, err := createCgroup()
	if err != nil {
		return err
	}
	const enter = `echo 0 > "$0/cgroup.procs"
		exec unshare --cgroup --mount --net --ipc --pid --fork --kill-child --mount-proc "$1"`
	cmd := exec.CommandContext(ctx, "sh", "-ec", enter, cgroup, self)
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, progress, progress
	cmd.Env = []string{envOrder + "=" + string(order), "HOME=" + home, "PATH=" + home + "/bin:" + os.Getenv("PATH")}
	// A signal could leave a disk frozen, so the sandbox gets none. It stops when its input ends.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	input, err := cmd.StdinPipe()
	if err == nil {
		cmd.Cancel = input.Close
		err = cmd.Run()
	}
	if errors.Is(err, context.Canceled) {
		err = nil // the history records the interruption
	}
	return errors.Join(err, exec.Command("find", cgroup, "-type", "d", "-delete").Run())
}

// buildOrder builds the programs of a run in dir, and returns the encoded order.
func buildOrder(o Options, dir string) ([]byte, error) {
	module, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		return nil, fmt.Errorf("find the source tree: %w", err)
	}
	if o.Binary == "" {
		o.Binary, err = cluster.Build(dir, false)
	} else {
		o.Binary, err = filepath.Abs(o.Binary)
	}
	if err != nil {
		return nil, err
	}
	web := filepath.Join(dir, "web")
	if out, err := machine.Build("github.com/supnode/supnode/test/jepsen-lite/app/web", web).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("build the web app: %w\n%s", err, out)
	}
	return json.Marshal(order{o, web, filepath.Dir(string(module))})
}

// Load reads the history that Run has left in dir.
func Load(dir string) (*judge.History, error) {
	text, err := os.ReadFile(filepath.Join(dir, historyFile))
	if err != nil {
		return nil, err
	}
	h := new(judge.History)
	return h, json.Unmarshal(text, h)
}

// RunIfSandbox performs a run and exits if Run has started this process. Its exit ends all other
// processes of the sandbox, and so releases the disks.
func RunIfSandbox() {
	if os.Getenv(envOrder) == "" || os.Getpid() != 1 {
		return
	}
	if err := runSandbox(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

func runSandbox() error {
	w := &world{began: time.Now()}
	if err := json.Unmarshal([]byte(os.Getenv(envOrder)), &w.order); err != nil {
		return err
	}
	w.ctx, w.abort = context.WithCancelCause(context.Background())
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		w.abort(errors.New("interrupted"))
	}()
	if _, err := shell(w.ctx, file("sandbox.sh"), w.Binary, w.Web, w.Source); err != nil {
		return fmt.Errorf("prepare the sandbox: %w", err)
	}
	if err := errors.Join(os.Chdir(home), os.Setenv("SUPNODE_CONFIG_DIR", home+"/contexts")); err != nil {
		return err
	}
	text, err := json.Marshal(w.run())
	if err != nil {
		return err
	}
	return os.WriteFile("evidence/"+historyFile, text, 0o644)
}

// shell runs a script until its first failing command, and returns its output.
func shell(ctx context.Context, script string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", append([]string{"-ec", script, "bash"}, args...)...)
	cmd.WaitDelay = time.Second
	out, err := cmd.CombinedOutput()
	text := strings.TrimSpace(string(out))
	if err != nil {
		err = fmt.Errorf("%w: %s", err, text)
	}
	return text, err
}

// startLogged starts a program whose output is appended to a log of the evidence.
func startLogged(name string, cmd *exec.Cmd) error {
	log, err := openLog(name)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	return cmd.Start()
}

func openLog(name string) (*os.File, error) {
	return os.OpenFile("evidence/"+name+".log", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
}
