//go:build integration

package e2e

import (
	"fmt"
	"testing"
	"time"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/machine"
)

func TestOlderImageOfADiskStartsNoChild(t *testing.T) {
	h := startVolumeHosts(t, 1, "")
	h.manifest(h.child("db", "data", "selector: {node: n2}"))
	h.Run(apply + "; supnode stop app/db; cp -a volumes-n2/n2 image; supnode restart app/db")
	h.Await("supnode logs app/db", "start 2 on n2")
	await.True(t, "the size is measured", func() bool { return h.volume("data").Copies[0].Size != nil })
	v := h.volume("data")
	if *v.Copies[0].Size == 0 || v.LastUsed == nil || time.Since(*v.LastUsed) > time.Hour {
		t.Errorf("got %+v", v)
	}
	h.Run("supnode volumes list", "SIZE", v.LastUsed.Format("2006-01-02 15:04"))

	h.Run("supnode stop app/db; mv volumes-n2/n2 current; mv image volumes-n2/n2")
	h.Refuses("supnode volumes export app/data data.tar", "mount the current disk")
	h.Refuses("supnode restart app/db", "mount the current disk")
	h.Await("supnode status", "critical: volume app/data: it was last used at")
	h.Await("supnode volumes bind app/data "+v.Copy, "is now copy")
	h.Await("echo [$(wc -l < volumes-n2/n2/app/data/"+v.Copy+"/starts)]", "[2]")
}

func TestRestoreKeepsACopyThatWasBoundAgain(t *testing.T) {
	machine.SkipUnlessRelease(t) // TestVolumesAreRestoredWithEachMethod runs for every change
	h := startVolumeHosts(t, 1, "")
	h.Run("mkdir old; touch old/order; tar -cC old . | supnode volumes import app/data n2")
	first := h.volume("data").Copy
	h.Run("supnode volumes move app/data n3; supnode snapshot save backup")
	second := h.volume("data").Copy
	h.Run("supnode volumes bind app/data " + first + "; supnode volumes rm app/data " + second)
	h.Kill(h.Names()...)
	h.Run("supnode raft recover n1 --yes --from backup")
	h.StartNodes(h.Names()...)
	h.Await("supnode volumes list", "several copies")
	h.Refuses("supnode volumes rm app/data "+first, "add --yes")
	h.Await("tar -cC old . | supnode volumes import app/data n3", "is now copy")
	h.Run("ls volumes-n2/n2/app/data", first+".retired")
}

func TestNodeCommandsNameTheOnlyCopy(t *testing.T) {
	h := startVolumeHosts(t, 1, "")
	h.Run("mkdir old; touch old/dump; tar -cC old . | supnode volumes import app/archive n2")
	for _, command := range []string{"drain n2", "drain n2 --wait", "show n2"} {
		h.Run("supnode nodes "+command, "app/archive")
	}
	h.Must(h.Node("n2").Term())
	h.Await("supnode nodes remove n2 || true", "app/archive", "--yes")
	h.Run("supnode nodes remove n2 --yes", "n2 removed")
}

func TestChildDoesNotStartEmptyDuringImport(t *testing.T) {
	h := startVolumeHosts(t, 1, "")
	h.manifest(`{id: db, command: /bin/sleep, args: [1000], dir: "${VOLUME:data}", volumes: [data]}`)
	h.Run(`mkdir old; head -c 2M /dev/urandom > old/table; tar -cC old . > old.tar
		( (head -c 1M old.tar; timeout 300 sh -c 'until test -e refused; do sleep 0.1; done'; tail -c +1048577 old.tar) |
			supnode volumes import app/data n2) > imported 2>&1 &`)
	h.Await("supnode volumes list", "staged")
	h.Refuses(apply, "volume app/data is being imported")
	h.Await("touch refused; cat imported", "is now copy")
	h.Run(apply + "; supnode exec app/db -- test -s table")
}

func TestImportInProgressIsNoVolumeAndLeavesNothing(t *testing.T) {
	h := startVolumeHosts(t, 1, "")
	h.Write("compose.yaml", "{name: shop, services: {db: {image: db, volumes: [\"pgdata:/data\"]}}, volumes: {pgdata: {external: true}}}")
	h.Run(`mkdir old; head -c 2M /dev/urandom > old/table; tar -cC old . > old.tar
		( (head -c 1M old.tar; timeout 60 sh -c 'until test -e crashed; do sleep 0.1; done') | supnode volumes import shop/pgdata n2) > /dev/null 2>&1 &`)
	h.Await("supnode volumes list", "staged")
	h.Refuses("supnode apply compose.yaml", "--new-volumes")
	h.Kill("n2")
	h.Run("touch crashed")
	h.StartNodes("n2")
	h.Await("echo [$(ls volumes-n2/n2/shop/pgdata)]", "[]")
}

// BenchmarkMoveVolume compares a move of 10,000 files with tar, which must also make its copy durable.
func BenchmarkMoveVolume(b *testing.B) {
	h := harness.New(b, harness.Config{Servers: 1, Volumes: true, Timing: harness.Lease(time.Second, 10*time.Second)})
	h.StartNodes(h.Names()...)
	h.Run(`for d in $(seq 100); do mkdir -p old/$d; head -c 400K /dev/urandom | split -b 4K - old/$d/; done
		tar -cC old . | supnode volumes import app/data n1; sync -f .`)
	var move, tar time.Duration
	timed := func(total *time.Duration, script string) {
		began := time.Now()
		h.Run(script)
		*total += time.Since(began)
	}
	for i := 0; b.Loop(); i++ {
		timed(&tar, fmt.Sprintf("mkdir new%d; tar -cC old . | tar -xC new%[1]d; sync -f .", i))
		timed(&move, fmt.Sprintf("supnode volumes move app/data n%d", 2+i%2))
	}
	b.ReportMetric(move.Seconds()/float64(b.N), "s/move")
	b.ReportMetric(tar.Seconds()/float64(b.N), "s/tar")
	b.ReportMetric(float64(move)/float64(tar), "move/tar")
}
