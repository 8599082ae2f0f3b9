//go:build integration

package containers

import (
	"fmt"
	"os"
	"os/exec"
	"testing"

	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/machine"
)

// backupProject has a probe that keeps entering the container, which a pause must not block.
const backupProject = `name: shop
x-supnode:
  backups:
    files: {command: [tar, -cC, /files, .]}
services:
  db:
    image: REGISTRY/shop/plain:1
    command: [sh, -c, 'while :; do echo x >> /data/rows; usleep 20000; done']
    stop_grace_period: 0s
    volumes: ["data:/data", "files:/files"]
    x-supnode: {liveness: {command: ["true"], interval: 100ms, timeout: 30s, failures: 1}}
volumes: {data: {}, files: {}}
`

// startHostWithCgroup starts one node that can pause its containers.
func (s *sandbox) startHostWithCgroup() *hosts { return s.startHostIn(machine.TempCgroup(s.TB)) }

func (s *sandbox) startHostIn(cgroup string) *hosts {
	h := &hosts{s.StartHosts(harness.Config{Nodes: 1, Settings: fmt.Sprintf("exec: {cgroup: %q}", cgroup)})}
	s.Cleanup(func() { // the cgroup can be removed only once it is empty
		if h.Node("n1").Running() {
			h.Kill("n1")
		}
		h.Await("cat "+cgroup+"/cgroup.events", "populated 0")
	})
	return h
}

// setUpBackups uses an empty repository whose key opens quickly.
func (h *hosts) setUpBackups() {
	h.Helper()
	if _, err := exec.LookPath("restic"); err != nil {
		h.Skip("needs restic")
	}
	h.Must(os.CopyFS(h.Path("repository"), os.DirFS("../testdata/restic")))
	h.Run("mkdir repository/data repository/index repository/locks repository/snapshots\n" +
		"echo RESTIC_PASSWORD=choose-a-long-password | supnode backups setup $PWD/repository --env-file -")
}

func TestComposeVolumesAreBackedUpAndRestored(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.Push("plain", "shop/plain:1", "")
	h := s.startHostWithCgroup()
	s.Write("compose.yaml", s.Expand(backupProject))
	h.Run("supnode apply --watch 0 compose.yaml; supnode exec shop/db -- sh -c 'echo first > /data/note; echo second > /files/note'")
	const incarnation = "supnode exec shop/db -- sh -c 'echo $SUPNODE_INCARNATION'"
	before := h.Run(incarnation)
	h.setUpBackups()
	h.Run("for i in 1 2 3 4; do supnode backups run shop/data; done; supnode backups run shop/files", "pause", "command")
	h.Run(incarnation, before)
	h.Run("supnode exec shop/db -- rm /data/note /files/note; supnode volumes restore shop/data --yes; supnode volumes restore shop/files --yes")
	h.Await("supnode exec shop/db -- cat /data/note /files/note", "first\nsecond")
}

// A container exits only after the runtime has reaped the program of an exec, and a pause freezes the runtime too.
func TestContainerExitsIfNodeDiesDuringPause(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.Push("plain", "shop/plain:1", "")
	cgroup := machine.TempCgroup(t)
	h := s.startHostIn(cgroup)
	s.Write("compose.yaml", s.Expand(backupProject))
	h.Run("supnode apply --watch 0 compose.yaml; (supnode exec shop/db -- sleep 1000) > /dev/null 2>&1 &")
	h.Await("pgrep -x sleep -a", "sleep 1000")
	s.Write("cp", "#!/bin/sh\n[ \"$1\" = -a ] && exec sleep 600\n") // the pause lasts until max_pause
	h.Run("chmod +x cp; mount --bind cp $(command -v cp)")
	h.setUpBackups()
	h.Await("cat "+cgroup+"/*/pausable-*/cgroup.events", "frozen 1")
	h.Kill("n1")
	h.Await("cat "+cgroup+"/cgroup.events", "populated 0")
}
