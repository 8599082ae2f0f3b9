package podman

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	goruntime "runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/supnode/supnode/internal/stream/console"
)

// Exec runs a program in the container that the process conmon monitors, and returns its exit status,
// which is 128 plus the signal's number if a signal killed it. It starts the program in cgroup, unless
// that is nil. When ctx ends, it kills the program's process group.
//
// It calls the container's runtime directly. podman exec would wait for the lock that a pull holds,
// and keeps a record of each killed program, whose PID it signals when the container is removed.
func Exec(ctx context.Context, conmon int, cgroup *os.File, p Process) (status int, err error) {
	if len(p.Args) == 0 {
		return 0, errors.New("no program was given")
	}
	runtime, id, bundle := parseConmon(conmon)
	if runtime == nil {
		return 0, ErrNotRunning
	}
	spec, err := p.writeSpec(filepath.Join(bundle, "config.json"))
	if err != nil {
		return 0, err
	}
	defer spec.Close()
	specPath := fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), spec.Fd())
	runtime = append(launcherOf(conmon), runtime...)
	cmd := exec.CommandContext(ctx, runtime[0], append(runtime[1:], "exec", "--process", specPath, id)...)
	cmd.Env, cmd.Dir, cmd.SysProcAttr = Environ(), "/", &syscall.SysProcAttr{Setsid: true, Setctty: p.Terminal != nil}
	// The container may outlive a crash of this process, so the runtime gets a signal to pass on. The kernel
	// sends it when the forking thread ends.
	cmd.SysProcAttr.Pdeathsig = syscall.SIGTERM
	goruntime.LockOSThread()
	defer goruntime.UnlockOSThread()
	if cgroup != nil {
		cmd.SysProcAttr.UseCgroupFD, cmd.SysProcAttr.CgroupFD = true, int(cgroup.Fd())
	}
	if t := p.Terminal; t != nil {
		cmd.Stdin, cmd.Stdout, cmd.Stderr = t, t, t
	} else if p.Pipes != nil {
		cmd.Stdin, cmd.Stdout, cmd.Stderr = p.Pipes[0], p.Pipes[1], p.Pipes[2]
	} else if err := p.connect(cmd); err != nil {
		return 0, err
	}
	// The runtime is spared at first, so that it reaps the program.
	cmd.Cancel, cmd.WaitDelay = func() error { killChildren(cmd.Process.Pid); return nil }, exitTimeout
	if err = cmd.Start(); err == nil {
		if p.Forked != nil {
			p.Forked()
		}
		if p.Resized != nil {
			go followSize(cmd.Process, p.Resized)
		}
		err = cmd.Wait()
	}
	switch {
	case ctx.Err() != nil:
		return 0, ctx.Err()
	case cmd.ProcessState == nil || !cmd.ProcessState.Exited():
		return 0, fmt.Errorf("cannot enter the container: %w", err)
	}
	return cmd.ProcessState.ExitCode(), nil
}

// followSize resizes the terminal of the runtime's child until sizes is closed. crun 1.8.1, which
// Debian 12 has, passes on SIGWINCH but not the size.
func followSize(runtime *os.Process, sizes <-chan console.Size) {
	for size := range sizes {
		children, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", runtime.Pid))
		child, _, _ := strings.Cut(string(children), " ")
		for fd := range 3 { // the program may have redirected some
			path := fmt.Sprintf("/proc/%s/fd/%d", child, fd)
			// Once the runtime has been reaped, its PID may belong to another process.
			if target, _ := os.Readlink(path); !strings.HasPrefix(target, "/dev/pts/") || runtime.Signal(unix.Signal(0)) != nil {
				continue
			}
			if terminal, err := os.OpenFile(path, unix.O_RDONLY|unix.O_NOCTTY|unix.O_NONBLOCK, 0); err == nil {
				console.Resize(terminal, size)
				terminal.Close()
			}
		}
	}
}

// connect gives cmd a pipe for each stream. crun changes the owner of the streams to the container's
// user, so they must not be the host's files, such as /dev/null.
func (p Process) connect(cmd *exec.Cmd) error {
	type pipe struct{ io.Writer }
	cmd.Stdout, cmd.Stderr = pipe{cmp.Or(p.Stdout, io.Discard)}, pipe{cmp.Or(p.Stderr, io.Discard)}
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	if p.Stdin == nil {
		return stdin.Close()
	}
	go func() { // it ends with the first read that returns after the program has exited
		_, _ = io.Copy(stdin, p.Stdin)
		stdin.Close()
	}()
	return nil
}

// parseConmon reads a container's runtime with its global flags, its ID and its OCI bundle from the
// command line of conmon. runtime is nil for any other process.
func parseConmon(pid int) (runtime []string, id, bundle string) {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	args := strings.Split(strings.ReplaceAll(string(text), "\x00--runtime-arg=", "\x00--runtime-arg\x00"), "\x00")
	var path string
	for i := 1; i+1 < len(args); i++ {
		switch value := args[i+1]; args[i] {
		case "-r":
			path = value
		case "-c":
			id = value
		case "-b":
			bundle = value
		case "--runtime-arg":
			runtime = append(runtime, value)
		case "--exit-command-arg":
		default:
			continue
		}
		i++
	}
	if !strings.HasPrefix(filepath.Base(args[0]), "conmon") || path == "" || id == "" || bundle == "" {
		return nil, "", ""
	}
	// Errors belong in the program's output, not in the container's runtime log.
	if i := slices.Index(runtime, "--log"); i >= 0 {
		runtime = slices.Delete(runtime, i, min(i+2, len(runtime)))
	}
	runtime = slices.DeleteFunc(runtime, func(arg string) bool { return strings.HasPrefix(arg, "--log-format=") })
	return append([]string{path}, runtime...), id, bundle
}

// writeSpec derives the OCI process from the container's configuration. The file is in memory,
// because it holds secrets.
func (p Process) writeSpec(configFile string) (*os.File, error) {
	var config struct{ Process map[string]json.RawMessage }
	var env []string
	text, err := os.ReadFile(configFile)
	if errors.Is(err, os.ErrNotExist) {
		return nil, ErrNotRunning
	}
	if err = cmp.Or(err, json.Unmarshal(text, &config), json.Unmarshal(config.Process["env"], &env)); err != nil {
		return nil, fmt.Errorf("cannot read the container's configuration: %w", err)
	}
	var dir string
	if p.SetPWD && json.Unmarshal(config.Process["cwd"], &dir) == nil {
		env = append(env, "PWD="+dir)
	}
	for name, value := range map[string]any{"args": p.Args, "env": append(env, p.Env...), "terminal": p.Terminal != nil} {
		config.Process[name], _ = json.Marshal(value) // strings always encode
	}
	fd, err := unix.MemfdCreate("process", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("memfd_create", err)
	}
	file := os.NewFile(uintptr(fd), "process")
	if err := json.NewEncoder(file).Encode(config.Process); err != nil {
		file.Close()
		return nil, err
	}
	return file, nil
}

// killChildren kills the children of the runtime with their process groups, which it has created.
func killChildren(pid int) {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", pid))
	for field := range strings.FieldsSeq(string(text)) {
		child, _ := strconv.Atoi(field)
		if group, err := unix.Getpgid(child); child > 0 && err == nil && group > 1 && group != unix.Getpgrp() {
			_ = unix.Kill(-group, unix.SIGKILL)
		}
	}
	if len(text) == 0 { // it has yet to start the program
		_ = unix.Kill(-pid, unix.SIGKILL)
	}
}
