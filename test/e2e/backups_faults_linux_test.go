//go:build integration

package e2e

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

var (
	backupSeed   = flag.Uint64("backups.seed", 1, "chooses the order and the moments of the faults during backups")
	backupRounds = flag.Int("backups.rounds", 1, "how often each fault strikes a backup")
)

// killRestic kills the run of restic that began last, if it is still running for this cluster.
func (h *backupHosts) killRestic() {
	text, _ := os.ReadFile(h.Path("restic.pid"))
	pid, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	if env, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid)); strings.Contains(string(env), "RESTIC_REPOSITORY="+h.repository) {
		_ = syscall.Kill(pid, syscall.SIGKILL)
	}
}

// fill uses up a file system until the returned function is called.
func (h *backupHosts) fill(dir string) (free func()) {
	_, _ = h.Try("cat /dev/zero > " + dir + "/filler") // it fails when the disk is full
	return func() { h.Must(os.Remove(dir + "/filler")) }
}

// Each fault strikes at a random moment of a backup. The leader is the server that runs restic.
func TestNoPartialBackupIsListedAfterFaults(t *testing.T) {
	machine.SkipUnlessRelease(t) // a random search
	t.Parallel()
	for name, restic := range map[string]string{"debian": debianRestic, "conda": condaRestic} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newBackupHosts(t, 3, restic, "")
			storage := machine.MountTmpfs(t, h.Path("storage"), fmt.Sprintf("size=%dm", 64*(*backupRounds+1)))
			h.createRepository()
			disk := machine.MountTmpfs(t, h.Node("n3").Volumes(), "size=128m")
			h.injectBackupFaults(storage, disk)
		})
	}
}

func (h *backupHosts) injectBackupFaults(storage, disk string) {
	h.StartNodes(h.Names()...)
	h.deployFiles("uploads: off")
	noClones := func() bool { found, _ := filepath.Glob(disk + "/*/*/*/.clone-*"); return len(found) == 0 }
	const rewrite = "head -c 4000000 /dev/urandom > new; sum=$(sha256sum < new); echo $sum >> new; mv new blob"
	h.Run(inChild("db", rewrite))
	h.setUp()
	began := time.Now()
	h.Run("supnode backups run shop/pgdata")
	duration := time.Since(began)

	// The source needs its disk only at the beginning, which a random moment would rarely hit.
	await.True(h, "no clone is left", noClones)
	free := h.fill(disk)
	h.Refuses("supnode backups run shop/pgdata", "cannot make a temporary copy", "free some space")
	free()

	crash := func(name string) func() {
		h.Kill(name)
		return func() { h.StartNodes(name) }
	}
	faults := []struct {
		name   string
		inject func() (repair func())
	}{
		{"restic is killed", func() func() { h.killRestic(); return func() {} }},
		{"the source is killed", func() func() { return crash("n3") }},
		{"the leader is killed", func() func() { return crash(h.AwaitLeader()) }},
		{"the repository is full", func() func() { return h.fill(storage) }},
		{"the source's disk is full", func() func() { return h.fill(disk) }},
		{"the repository is gone", func() func() {
			// A file takes its place. Otherwise restic would create the directories again, and the repair
			// would delete data that a running backup has saved in them.
			away := h.Write("storage/away", "")
			swap := func() { h.Must(unix.Renameat2(unix.AT_FDCWD, h.repository, unix.AT_FDCWD, away, unix.RENAME_EXCHANGE)) }
			swap()
			return swap
		}},
		{"a follower is killed", func() func() { return crash(h.Others(h.AwaitLeader())[0]) }},
	}
	random := rand.New(rand.NewPCG(*backupSeed, uint64(len(h.Name())))) // each build of restic gets another order
	for _, i := range random.Perm(*backupRounds * len(faults)) {
		fault := faults[i%len(faults)]
		h.Await(inChild("db", rewrite))
		done := make(chan string)
		go func() {
			out, _ := h.Try("supnode backups run shop/pgdata")
			done <- out
		}()
		time.Sleep(time.Duration(random.Float64() * float64(duration)))
		repair := fault.inject()
		var out string
		select { // restic retries for a long time, so some backups end only after the repair
		case out = <-done:
			repair()
		case <-time.After(duration):
			repair()
			out = <-done
		}
		h.Logf("%s: %s", fault.name, out)

		h.Await(inChild("db", `n=$(wc -l < rows); sleep 0.2; test $(wc -l < rows) -gt $n`))
		h.Await("supnode backups run shop/pgdata")
	}

	await.True(h, "no clone is left", noClones)
	h.Run("supnode stop shop/db")
	for _, b := range h.history("shop/pgdata") {
		h.Run("supnode volumes restore shop/pgdata --yes --node n2 --at " + b.ID)
		h.Run("cd volumes-n2/n2/shop/pgdata/" + h.volume("pgdata").Copy + `; test "$(echo $(head -c 4000000 blob | sha256sum))" = "$(tail -c +4000001 blob)"`)
	}
}

// A restore that fails leaves all its volumes as they were, and its children running.
func TestDamagedBackupIsNotRestored(t *testing.T) {
	t.Parallel()
	h := newBackupHosts(t, 1, debianRestic, "")
	h.StartNodes(h.Names()...)
	h.deployFiles("uploads: off")
	h.Run(inChild("db", "head -c 4000000 /dev/urandom > $WAL/blob")) // wal is restored after pgdata
	h.setUp()
	before, incarnation := h.volume("pgdata").Copy, h.Run(inChild("db", "echo $SUPNODE_INCARNATION"))
	h.Run(`pack=$(find storage/repository/data -size +1M); chmod u+w $pack; printf damage | dd of=$pack bs=1 seek=3000000 conv=notrunc`)
	h.Refuses("supnode volumes restore shop/pgdata --yes", "restic dump failed", "no volume was replaced")
	h.Run(inChild("db", "echo $SUPNODE_INCARNATION"), incarnation)
	if v := h.volume("pgdata"); v.Copy != before || !v.InUse {
		t.Errorf("got %+v", v)
	}
}

// The nodes share a host name, so a script stands in for a lock that only its own host can tell to be stale.
func TestLockOfCrashedPruneIsRemovedByItsServer(t *testing.T) {
	t.Parallel()
	h := newBackupHosts(t, 3, debianRestic, "")
	h.Write("bin/restic", fmt.Sprintf(`#!/bin/sh
[ $1 != unlock ] || rm -f %s/lock.$PPID
if [ $1 = backup ] && [ -e %[1]s/lock.* ]; then echo the unlock command can be used to remove stale locks >&2; exit 1; fi
exec %s "$@"`, h.Dir, debianRestic))
	h.StartNodes(h.Names()...)
	h.setUp()
	pid, _ := h.Node(h.Others(h.AwaitLeader())[0]).PID()
	h.Write(fmt.Sprint("lock.", pid), "")
	h.Await("supnode backups run state")
}

func TestRepositoryOfAnotherClusterMustBeTakenOver(t *testing.T) {
	t.Parallel()
	h := newBackupHosts(t, 1, debianRestic, "")
	h.Run("set -a; . ./backup.env; echo x | bin/restic backup --no-cache --stdin --tag supnode,run=a,time=1,cluster=other -r " + h.repository)
	h.StartNodes("n1")
	setup := "supnode backups setup --env-file backup.env " + h.repository
	h.Refuses(setup, "backups of another cluster", "--take-over")
	h.Run(setup + " --take-over; supnode backups run state; " + setup)
}

// BenchmarkBackupAndRestore compares a volume of 2 GiB with tar and restic alone. Run it with -benchtime 1x.
func BenchmarkBackupAndRestore(b *testing.B) {
	h := newBackupHosts(b, 1, debianRestic, "")
	h.StartNodes(h.Names()...)
	h.deployFiles("pgdata: off, wal: off, uploads: {max_pause: 5m}")
	h.setUp()
	peak := func() (most float64) {
		for _, name := range h.Names() {
			pid, _ := h.Node(name).PID()
			kib, _ := strconv.ParseFloat(h.Run(fmt.Sprintf("awk '/VmHWM/ {print $2}' /proc/%d/status", pid)), 64)
			most = max(most, kib/1024)
		}
		return most
	}
	idle := peak()
	// measure gives every backup new data, so that restic finds no duplicates.
	measure := func(fresh bool, script string) float64 {
		dir := "volumes-n3/n3/shop/uploads/" + h.volume("uploads").Copy
		if fresh {
			h.Run("for i in $(seq 128); do head -c 16M /dev/urandom > " + dir + "/$i; done")
		}
		h.Run("sync")
		began := time.Now()
		h.Run(fmt.Sprintf("set -a; . ./backup.env; RESTIC_REPOSITORY=%s RESTIC_CACHE_DIR=cache PATH=$PWD/bin:$PATH DIR=%s; %s", h.repository, dir, script))
		return time.Since(began).Seconds()
	}
	for b.Loop() {
		plain := measure(true, "tar -cC $DIR . | restic backup -q --stdin --tag plain")
		b.ReportMetric(measure(true, "supnode backups run shop/uploads")/plain, "backup/restic")
		plain = measure(false, "mkdir -p out; restic dump --tag plain latest /stdin | tar -xC out; sync -f out")
		b.ReportMetric(measure(false, "supnode volumes restore shop/uploads --yes")/plain, "restore/restic")
	}
	b.ReportMetric(peak()-idle, "MiB-growth")
}
