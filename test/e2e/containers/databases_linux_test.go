//go:build integration

package containers

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/machine"
)

// A database runs the host's program in a container. Its scripts find PostgreSQL in PATH.
type database struct {
	name   string
	port   int
	start  string // in the container
	client string // takes a statement as its last argument
	ready  string // a statement that creates the table
	insert string // a format of the row's number
	count  string // a format of the highest number to count

	acknowledged atomic.Int64 // the rows from 1 to this one
}

func databases() []*database {
	const table = "create table if not exists t (n int)"
	const insert, count = "insert into t values (%d)", "select count(distinct n) from t where n <= %d"
	return []*database{{
		name: "postgres", port: 5432, client: "psql -h 127.0.0.1 -U app -At -d postgres -c", ready: table, insert: insert, count: count,
		start: `[ -e /data/PG_VERSION ] || { initdb --no-sync --auth=trust /data; echo host all all all trust >> /data/pg_hba.conf; }
			exec postgres -D /data -h '*' -k ''`,
	}, {
		name: "mariadb", port: 3306, client: "mariadb --no-defaults -h 127.0.0.1 -N test -e", ready: table, insert: insert, count: count,
		start: `[ -e /data/mysql ] || mariadb-install-db --no-defaults --datadir=/data --skip-name-resolve --innodb-log-file-size=8M
			exec mariadbd --no-defaults --datadir=/data --socket=/tmp/socket --log-bin --skip-grant-tables --skip-name-resolve --innodb-log-file-size=8M`,
	}, {
		name: "redis", port: 6379, client: "redis-cli -e eval", ready: "return redis.call('zcard', 't')",
		insert: "return redis.call('zadd', 't', %d, %[1]d)", count: "return redis.call('zcount', 't', 1, %d)",
		// By default, Redis acknowledges rows that it has not written while a sync is slow.
		start: "exec redis-server --dir /data --appendonly yes --appendfsync always --protected-mode no",
	}}
}

// command returns the command line that runs a statement.
func (d *database) command(statement string) []string {
	words := append(strings.Fields(d.client), statement)
	if d.name == "redis" {
		words = append(words, "0") // the number of keys
	}
	return words
}

func (d *database) ask(ctx context.Context, statement string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	words := d.command(statement)
	out, err := exec.CommandContext(ctx, words[0], words[1:]...).CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

// write inserts rows until ctx is done. It repeats an insert that was not acknowledged.
func (d *database) write(ctx context.Context) {
	for pace := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-pace {
		if _, err := d.ask(ctx, fmt.Sprintf(d.insert, d.acknowledged.Load()+1)); err == nil {
			d.acknowledged.Add(1)
		}
	}
}

// check waits for more acknowledged writes, and expects all of them in the database.
func (d *database) check(t *testing.T, when string) {
	t.Helper()
	want := d.acknowledged.Load() + 3
	var got string
	await.Nil(t, d.name+" to take writes "+when, func() (err error) {
		if d.acknowledged.Load() < want {
			return fmt.Errorf("%d of %d rows are acknowledged", d.acknowledged.Load(), want)
		}
		got, err = d.ask(t.Context(), fmt.Sprintf(d.count, want))
		return err
	})
	if got != strconv.FormatInt(want, 10) {
		t.Errorf("%s has %s of %d acknowledged rows %s", d.name, got, want, when)
	}
}

// startDatabases runs each database as SUPERVISOR/db from a manifest without timeouts, and writes to it until
// the test ends. If the file volumes/trace/slow exists, a start takes longer than the general init_timeout.
func startDatabases(s *sandbox, cfg harness.Config) (*hosts, []*database) {
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin")
	for _, program := range []string{"/usr/bin/psql", "/usr/sbin/mariadbd", "/usr/bin/redis-server"} {
		if _, err := os.Stat(program); err != nil || len(found) == 0 {
			s.Skip("needs Debian's postgresql, mariadb-server and redis-server")
		}
	}
	path := found[0] + ":/usr/sbin:/usr/bin:/bin"
	s.Setenv("PATH", found[0]+":"+os.Getenv("PATH"))
	s.RunOn("builder", "mkdir -p root/usr root/tmp; chmod 1777 root/tmp; ln -s usr/lib usr/lib64 root/")
	s.Push("db", "shop/db:1", "--change 'VOLUME /data' --change 'USER app' --change 'STOPSIGNAL SIGTERM' --change 'ENV PATH="+path+"'")
	h, all := &hosts{s.StartHosts(cfg)}, databases()
	for _, d := range all {
		s.Write(d.name+".yaml", s.Expand(fmt.Sprintf(`{name: %s, children: [{id: db, image: REGISTRY/shop/db:1, port: %d, container_port: %[2]d,
  volumes: ["data:/data", "/usr:/usr:ro", "VOLUMES/trace:/trace:ro"],
  args: [sh, -ec, %q], ready: {command: %s}}]}`,
			d.name, d.port, "[ ! -e /trace/slow ] || sleep 31\n"+d.start, sup.Args(d.command(d.ready))[0])))
	}
	h.Run("supnode apply --watch 0 postgres.yaml & a=$!; supnode apply --watch 0 mariadb.yaml & b=$!; supnode apply --watch 0 redis.yaml; wait $a; wait $b")
	var writers sync.WaitGroup
	s.Cleanup(writers.Wait)
	for _, d := range all {
		writers.Go(func() { d.write(s.Context()) })
	}
	return h, all
}

func TestDatabasesSurviveOutageAndStop(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	h, all := startDatabases(s, harness.Config{Timing: harness.Lease(time.Second, machine.Lease)})
	check := func(when string) {
		t.Helper()
		for _, d := range all {
			d.check(t, when)
		}
	}
	const incarnations = "supnode children list -o json | grep '\"incarnation\"'"
	before := h.Run(incarnations)
	check("at first")

	for _, name := range h.Others("n1") {
		s.Must(h.Node(name).Pause())
	}
	await.Nil(t, "the lease of n1 to expire", func() error { return harness.Lacks(h.Node("n1").Tail(200), "lease lapsed") })
	check("without a quorum")
	for _, name := range h.Others("n1") {
		s.Must(h.Node(name).Resume())
	}
	h.AwaitReady()
	h.Await(`test "$(supnode ps | grep -cw running)" = 3`)
	if after := h.Await(incarnations); after != before {
		t.Errorf("the outage changed the incarnations from %s to %s", before, after)
	}

	for _, d := range all {
		if out := h.Run("supnode restart " + d.name + "/db"); strings.Contains(out, "killed") {
			t.Errorf("%s did not stop gracefully", d.name)
		}
	}
	check("after a stop under load")
}

func TestDatabasesRecoverSlowlyFromCrash(t *testing.T) {
	machine.SkipUnlessRelease(t) // it takes a minute
	s := enter(t)
	if s == nil {
		return
	}
	h, all := startDatabases(s, harness.Config{Nodes: 1})
	s.Write("volumes/trace/slow", "")
	for _, d := range all {
		d.check(t, "at first")
		h.Run("supnode children signal " + d.name + " db KILL")
	}
	for _, d := range all {
		h.Await("supnode events | grep child_restarted", d.name+"/db")
		d.check(t, "after a crash")
		h.Run("supnode children show "+d.name+" db -o json", `"restart_count": 1,`)
	}
}

func TestContainerKeepsItsHostName(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.Push("v1", "shop/db:1", "")
	h := s.startHosts(3)
	const script = `args: [sh, -c, 'hostname >> /data/names; exec sleep 1000'], image: REGISTRY/shop/db:1, shutdown_timeout: 0s`
	s.Write("shop.yaml", s.Expand(`{name: shop, selector: {node: n1, fallback: random}, restart_intensity: {exceeded: wait}, children: [
  {id: private, network: private, volumes: ["a:/data"], `+script+`},
  {id: host, network: host, volumes: ["b:/data"], `+script+`},
  {id: plain, port: 8000, container_port: 80, tmpfs: [/data], `+script+`}]}`))
	names := func() string {
		return h.Run("for id in private host plain; do supnode exec shop/$id -- hostname < /dev/null; done")
	}
	h.Run("supnode apply --watch 0 shop.yaml")
	first := names()
	own, _ := os.Hostname()
	s.Contains(first, "private-", "\n"+own+"\n", "plain-")

	// All nodes have this host's name, so the volume is made to remember another.
	dirs, _ := filepath.Glob(filepath.Join(h.Node("n1").Volumes(), "n1/shop/b/*"))
	s.Must(replaceStoredHostname(dirs, "host", "former-host"))
	h.Run(`for id in private host; do supnode stop shop/$id; done; supnode volumes move shop/a n2; supnode volumes move shop/b n2
		sed -i 's/sleep 1000/sleep 2000/' shop.yaml; supnode apply --watch 0 shop.yaml
		for id in private host; do supnode restart shop/$id; done`)
	if got, want := names(), strings.Replace(first, "\n"+own+"\n", "\nformer-host\n", 1); got != want {
		t.Errorf("after a move and a deploy the names are %q, want %q", got, want)
	}
	h.Run("supnode exec shop/host -- grep former-host /etc/hosts < /dev/null", "127.0.0.1")
}

// replaceStoredHostname changes the host name of a child in the one directory at or below dirs that has it.
func replaceStoredHostname(dirs []string, child, name string) (err error) {
	for _, dir := range dirs {
		below, _ := filepath.Glob(dir + "/*")
		for _, dir := range append(below, dir) {
			if err = unix.Setxattr(dir, "trusted.supnode.hostname."+child, []byte(name), unix.XATTR_REPLACE); err == nil {
				return nil
			}
		}
	}
	return fmt.Errorf("no host name is stored in %q: %w", dirs, err)
}

func TestLockedContainerDoesNotDelayRestart(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.Push("v1", "shop/web:1", "")
	h := s.startHosts(1)
	h.Run("supnode run web --image " + registry + "/shop/web:1 --port 8000 --container-port 80")
	// The export holds the lock of its container while nobody reads the pipe.
	s.RunOn("n1", `podman create --name foreign `+registry+`/shop/web:1 > /dev/null
		(podman export foreign | { head -c 1 > begun; exec sleep 1000; }) > /dev/null 2>&1 &
		until [ -s begun ]; do sleep 0.1; done`)
	h.Run("supnode restart web; supnode restart web")
	await.Nil(t, "the port to be mapped", func() error { _, err := harness.Get("127.0.0.1:8000"); return err })

	// The sweep must work too: a killed node leaves a container behind.
	h.Kill("n1")
	h.StartNodes("n1")
	h.Await("supnode ps", "running")
	if log := h.Node("n1").Tail(100); strings.Contains(log, "cannot find Podman's storage") {
		t.Errorf("the start waited until podman info gave up:\n%s", log)
	}
	s.On("n1").Await("echo $(podman ps --all --quiet --filter name=^supnode | wc -l) left", "1 left")
}
