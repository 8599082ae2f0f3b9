//go:build integration

package systemd

import (
	"bufio"
	"context"
	"embed"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
)

// These trials use real programs, whose code needs far more cache than that of the synthetic loads.

const (
	// slowAnswer is the time from which a visit counts as slow.
	slowAnswer = 3 * time.Second
	// leakEndsWithin bounds the time from the first slow answer to the end of a leak.
	leakEndsWithin = 45 * time.Second
	// runtimeLeakMargin is the available memory, in MiB, that a leak takes only through requests.
	runtimeLeakMargin = 110
	// leakPause follows each request to a leak, which keeps half a MiB.
	leakPause = 250 * time.Millisecond
	// survivalTime is how long an innocent load must run.
	survivalTime = 5 * time.Minute

	webPort, leakPort = "7001", "7002"
	// trialDir holds the programs and their data.
	trialDir = "/srv/trial"
)

//go:embed testdata
var programs embed.FS

// prepareTrial fills trialDir for the duration of a test.
func prepareTrial(t *testing.T) {
	expect.NoError(t, os.CopyFS(trialDir, programs))
	t.Cleanup(func() { sh(t, `rm -r $1`, trialDir) })
	sh(t, `cd $1; mv testdata/* .; cp -a /var/lib/postgresql/*/main postgres; chown -R supnode .
		: > postgres/postgresql.conf; : > postgres/pg_ident.conf; echo 'host all all 127.0.0.1/32 trust' > postgres/pg_hba.conf`, trialDir)
}

// startColdNode starts n1 as after a boot, when the commands are charged for the cache of their own code.
func startColdNode(t *testing.T) {
	sh(t, `sync; echo 3 > /proc/sys/vm/drop_caches`)
	startNodeWith(t, 1, longLease, "")
}

func startPostgres(t *testing.T, flags string) {
	sh(t, `supnode run db -- /usr/lib/postgresql/*/bin/postgres -D $1/postgres -k $1 $2`, trialDir, flags)
	eventually(t, `pg_isready -h 127.0.0.1`)
}

func TestLeakOfRealRuntimeEndsSoon(t *testing.T) {
	skipUnlessGuest(t, runtimes)
	for _, leak := range []struct{ name, build, command string }{
		{"node", "", "/usr/bin/node service.js"},
		{"python", "", "/usr/bin/python3 service.py"},
		// The small young generation makes the process grow steadily, instead of in steps that the kernel kills.
		{"java", "javac Service.java", "/usr/bin/java -Xms900m -Xmx900m -Xmn8m Service"},
	} {
		t.Run(leak.name, func(t *testing.T) {
			prepareTrial(t)
			sh(t, `cd $1; $2`, trialDir, leak.build)
			startColdNode(t)
			startPostgres(t, "")
			sh(t, `supnode run web -- /usr/bin/node $1/service.js $2`, trialDir, webPort)
			await.Nil(t, "the first visit", func() error { return visit(t.Context()) })
			const neighbors = `pgrep -f "service.js $1\$"; pgrep -f '^postgres: checkpointer'`
			before := sh(t, neighbors, webPort)

			sh(t, `supnode run leak --restart temporary --dir $1 -- $2 $3 $4`, trialDir, leak.command, leakPort, fmt.Sprint(runtimeLeakMargin))
			await.Nil(t, "the leak's first answer", func() error { return get(t.Context(), leakPort) })
			logPressure(t)
			slowFor, longest := visitUntilLeakEnds(t)
			t.Logf("the leak ended %.0f s after the first slow answer, and the longest visit took %.1f s", slowFor.Seconds(), longest.Seconds())
			t.Log(sh(t, nodePID+`journalctl -o cat _PID=$(node_pid n1) | grep -e thrash -e killing -e memory | cut -c -200`))
			if slowFor > leakEndsWithin {
				t.Errorf("the neighbors were slow for %v, want at most %v", slowFor, leakEndsWithin)
			}
			if after := sh(t, neighbors, webPort); after != before {
				t.Errorf("the neighbors' processes were %q, and are %q", before, after)
			}
		})
	}
}

// visitUntilLeakEnds returns the time from the first slow visit to the leak's end, and the longest visit.
func visitUntilLeakEnds(t *testing.T) (slowFor, longest time.Duration) {
	ctx, cancel := context.WithTimeout(t.Context(), leakTimeout)
	defer cancel()
	ended := make(chan time.Time, 1)
	go func() {
		for ctx.Err() == nil && !errors.Is(get(ctx, leakPort), syscall.ECONNREFUSED) {
			time.Sleep(leakPause)
		}
		ended <- time.Now()
	}()
	var firstSlow time.Time
	for len(ended) == 0 {
		began := time.Now()
		if err := visit(ctx); err != nil && ctx.Err() == nil {
			t.Errorf("a visit failed: %v", err)
		}
		took := time.Since(began)
		longest = max(longest, took)
		if took >= slowAnswer && firstSlow.IsZero() {
			t.Log("the first slow answer has arrived")
			firstSlow = began
		}
		time.Sleep(2 * leakPause)
	}
	if ctx.Err() != nil {
		t.Errorf("the leak did not end within %v", leakTimeout)
	}
	if firstSlow.IsZero() {
		return 0, longest
	}
	return max((<-ended).Sub(firstSlow), 0), longest
}

// visit requests a page of the web service, and logs in to PostgreSQL, which forks a process for that.
func visit(ctx context.Context) error {
	if err := get(ctx, webPort); err != nil {
		return err
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", "127.0.0.1:5432")
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	const startup, readyForQuery = "\x00\x00\x00\x17\x00\x03\x00\x00user\x00postgres\x00\x00", 'Z'
	if _, err := io.WriteString(conn, startup); err != nil {
		return err
	}
	_, err = bufio.NewReader(conn).ReadString(readyForQuery)
	return err
}

func get(ctx context.Context, port string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://127.0.0.1:"+port, nil)
	if err != nil {
		return err
	}
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	_, err = io.Copy(io.Discard, response.Body)
	return err
}

// An innocentLoad uses much memory or cache, but does not grow. Its child "app" logs a line for each round of work.
type innocentLoad struct {
	name  string
	start func(*testing.T)
}

func TestInnocentLoadsSurvive(t *testing.T) {
	skipUnlessGuest(t, runtimes)
	innocents := []innocentLoad{{"redis", startSavingRedis}, {"copies", startCopies}, {"pgbench", startPgbench}}
	for _, app := range steadyApps {
		innocents = append(innocents, innocentLoad{app.name, app.start})
	}
	for _, load := range innocents {
		t.Run(load.name, func(t *testing.T) {
			prepareTrial(t)
			startColdNode(t)
			kills := oomKills(t)
			load.start(t)
			logPressure(t)
			const countRounds = `supnode logs app | grep -c steady || true`
			before := sh(t, countRounds)
			time.Sleep(survivalTime)
			expectNoKill(t, kills)
			if after := sh(t, countRounds); after == before {
				t.Errorf("the load has finished no round of work:\n%s", sh(t, `supnode logs app`))
			}
		})
	}
}

// repeat runs a shell command again and again as the child "app".
func repeat(t *testing.T, command string) {
	sh(t, `supnode run app --restart temporary --dir $1 -- /bin/sh -c "while $2; do echo steady; done"`, trialDir, command)
}

// startSavingRedis fills Redis to nine tenths of the cap. It then saves without a pause, while some keys change.
func startSavingRedis(t *testing.T) {
	sh(t, `supnode run redis -- /usr/bin/redis-server --bind 127.0.0.1 --dir $1 --save '1 1' --rdbcompression no \
		--enable-debug-command local`, trialDir)
	eventually(t, `redis-cli ping`)
	const valueSize = 16_000
	cgroup := findCommandsCgroup(t)
	for keys := 0; ; {
		p := cgroup.read()
		excess := p.room - p.cap/10
		if excess < mib {
			break
		}
		keys += excess / 2 / valueSize
		sh(t, fmt.Sprintf(`redis-cli debug populate %d key %d`, keys, valueSize))
	}
	repeat(t, `redis-cli -r 100 -i 0.05 incr visits > /dev/null`)
	t.Cleanup(func() { t.Log(sh(t, `supnode logs redis | grep -c 'saving terminated with success'`), "saves") })
}

// startCopies copies a file that is larger than the memory. Another app leaves little cache for that.
func startCopies(t *testing.T) {
	sh(t, `head -c 1200M /dev/zero > $1/original`, trialDir)
	sh(t, fmt.Sprintf(`supnode run large -- %s load steady %d`, loadProgram, availableMemory(t)*9/10))
	eventually(t, `supnode logs large | grep steady`)
	repeat(t, `cp --sparse=never original copy`)
}

// startPgbench runs PostgreSQL with a table of 1.3 GB. Its pages are nearly empty, because an emulator creates rows slowly.
func startPgbench(t *testing.T) {
	startPostgres(t, "-c shared_buffers=256MB")
	const pgbench = "PGDATABASE=postgres pgbench -h 127.0.0.1 -U postgres "
	sh(t, pgbench+"--initialize --init-steps dtGp --scale 10 --fillfactor 10")
	repeat(t, pgbench+"--no-vacuum --client 16 --jobs 2 --time 60")
}

// A command with a limit cannot swap, so the cap would kill it while the swap is free.
func TestCommandWithLimitLeavesCapIfHostHasSwap(t *testing.T) {
	skipUnlessGuest(t, runtimes)
	startContainerNode(t, 1, longLease)
	const limit = "limits: {memory: 128MiB}"
	apps := []struct {
		name, program, fields string
		isCapped              bool
	}{
		{"before-swap", loadProgram, limit, true},
		{"limited", loadProgram, limit, false},
		{"container", "/load", limit + ", image: " + loadImage, false},
		{"unlimited", loadProgram, "", true},
	}
	// An app's command, its probe and an exec run the same endless load, whose size identifies the app.
	for i, app := range apps {
		probe := fmt.Sprintf(`{command: [%s, load, steady, "%d"], interval: 1s, timeout: 1h}`, app.program, i+1)
		child := fmt.Sprintf(`{id: main, command: %s, args: [load, steady, "%d"], liveness: %s, %s}`, app.program, i+1, probe, app.fields)
		sh(t, `echo "{name: $1, children: [$2]}" > /tmp/app.yaml; supnode apply /tmp/app.yaml`, app.name, child)
		if i == 0 {
			enableSwap(t, 128)
		}
	}
	check := func(when string) {
		const processes = `pgrep -f "^[/a-z]*/load load steady $1\$"`
		for i, app := range apps {
			size := fmt.Sprint(i + 1)
			sh(t, `supnode exec $1/main -- $2 load steady $3 &> /dev/null &`, app.name, app.program, size)
			eventually(t, `[ $(`+processes+` | wc -l) = 3 ]`, size)
			cgroups := sh(t, `for pid in $(`+processes+`); do cat /proc/$pid/cgroup; done | sort -u`, size)
			for cgroup := range strings.Lines(cgroups) {
				if isCapped := strings.Contains(cgroup, "/commands/"); isCapped != app.isCapped {
					t.Errorf("%s, a process of %s runs in %q; capped = %t, want %t", when, app.name, cgroup, isCapped, app.isCapped)
				}
			}
			// Commands without limits get a new shared cgroup after a restart in place.
			if app.fields != "" && strings.Contains(cgroups, "\n") {
				t.Errorf("%s, the processes of %s run in %q, want the one cgroup that has its limit", when, app.name, cgroups)
			}
		}
	}
	check("at first")
	sh(t, `supnode nodes restart n1`)
	check("after a restart in place")
}
