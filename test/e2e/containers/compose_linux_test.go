//go:build integration

package containers

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/harness"
)

const composePassword = "p4ss-of-the-db"

// composeOverride adapts the guide's project to the sandbox. Its images get the host's PostgreSQL and Redis
// by mounting /usr.
const composeOverride = `
x-host: &host {volumes: ["/usr:/usr:ro"], init: true}
services:
  db: {<<: *host, image: "REGISTRY/shop/postgres:17"}
  redis: {<<: *host, image: "REGISTRY/shop/redis:7", secrets: [motto]}
  migrate: *host
  web:
    <<: *host
    x-supnode: {route: !override {hosts: [shop.test], tls: "off"}}
secrets:
  motto: {file: motto.txt}
`

// guideBlock returns the code block of a guide that begins with the given text.
func (s *sandbox) guideBlock(name, first string) string {
	guide, err := os.ReadFile("../../../docs/guides/" + name + ".md")
	s.Must(err)
	m := regexp.MustCompile("(?s)```\\w+\n *(" + regexp.QuoteMeta(first) + ".*?)```").FindSubmatch(guide)
	if m == nil {
		s.Fatalf("the guide has no block that begins with %q", first)
	}
	return string(m[1])
}

// oldHost leaves a database with one row in a volume, and defines docker for the guide's commands.
const oldHost = `
docker() { [ $1 = compose ] && echo old-db || { shift; podman run --cgroups=disabled --network=none --pull=never --log-driver=none "$@"; }; }
docker run --rm -v shop_pgdata:/var/lib/postgresql/data -v /usr:/usr:ro -e POSTGRES_PASSWORD=` + composePassword + ` postgres sh -ec \
  '/entrypoint --version; echo "create table rows as select -1 as n" | postgres --single postgres'
docker run --name old-db -v shop_pgdata:/var/lib/postgresql/data postgres true
`

// writeComposeProject pushes the images of the databases, and writes the project.
func (s *sandbox) writeComposeProject(postgresBin string) {
	s.Build("busybox", "")
	s.Write("base/Containerfile", fmt.Sprintf(`FROM localhost/busybox AS base
RUN ln -s usr/lib /lib && ln -s usr/lib64 /lib64 && mkdir -pm 1777 /tmp && mkdir -p /data /var/lib/postgresql/data && chown app /var/lib/postgresql/data
ENV PATH=/bin:%s:/usr/bin
STOPSIGNAL SIGTERM
FROM base AS redis
VOLUME /data
CMD ["redis-server", "--protected-mode", "no", "--dir", "/data"]
FROM base AS postgres
COPY entrypoint /
USER app
ENV PGDATA=/var/lib/postgresql/data
CMD ["/entrypoint"]
`, postgresBin))
	s.Write("base/entrypoint", `#!/bin/sh -e
if [ ! -e $PGDATA/PG_VERSION ]; then
  echo "$POSTGRES_PASSWORD" > /tmp/password
  initdb --no-sync --auth=scram-sha-256 --username=shop --pwfile=/tmp/password
  echo 'host all all all scram-sha-256' >> $PGDATA/pg_hba.conf
fi
exec postgres "$@" -h '*' -k ''
`)
	s.Setenv("BUILDAH_ISOLATION", "chroot")
	s.Setenv("SUPNODE_BUILDER", "podman")
	s.RunOn("builder", s.Expand(`for stage in base redis postgres; do podman build -q --target $stage -t $stage base; done
podman push -q redis REGISTRY/shop/redis:7; podman push -q postgres REGISTRY/shop/postgres:17`))

	s.Write("shop/compose.yaml", s.guideBlock("compose", "name: shop"))
	s.Write("shop/sandbox.yaml", s.Expand(composeOverride))
	s.Write("shop/.env", "DB_PASSWORD="+composePassword+"\n")
	s.Write("shop/app.env", "DATABASE_URL=postgres://shop:${DB_PASSWORD}@db/postgres\nEMPTY=\nPORT=1234\nodd.name='a \"b\"\nc'\n")
	s.Write("shop/motto.txt", "always running\n")
	s.Write("shop/web/Dockerfile", "FROM localhost/base\nCOPY root /\nCMD [\"httpd\", \"-f\", \"-p\", \"8000\", \"-h\", \"/app\"]\n")
	s.Write("shop/web/root/migrate", "#!/bin/sh\nexec psql \"$DATABASE_URL\" -c \"create table $(cat /app/version) ()\"\n")
	s.Write("shop/web/root/app/version", "v1")
	s.Write("shop/web/root/app/cgi-bin/add", cgi(`psql "$DATABASE_URL" -Atc "insert into rows values ($QUERY_STRING)"`))
	s.Write("shop/web/root/app/cgi-bin/count", cgi(`psql "$DATABASE_URL" -Atc "select count(distinct n) from rows"`))
	s.Write("shop/web/root/app/cgi-bin/ping", cgi(`redis-cli -h redis ping`))
}

func cgi(command string) string {
	return "#!/bin/sh\nout=$(" + command + " 2>&1) || printf 'Status: 500 Failed\\r\\n'\nprintf 'Content-Type: text/plain\\r\\n\\r\\n%s' \"$out\"\n"
}

// routed sends a request for shop.test to a node.
func routed(node, path string) (string, error) {
	req, _ := http.NewRequest(http.MethodGet, "http://127.0.0.1:808"+node[1:]+path, nil)
	req.Host = "shop.test"
	res, err := client.Do(req)
	if err != nil {
		return "", err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err == nil && res.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", res.Status, body)
	}
	return string(body), err
}

func (h *hosts) answers(node, path, want string) {
	h.Helper()
	await.Nil(h.TB, path, func() error {
		body, err := routed(node, path)
		if err == nil && body != want {
			err = fmt.Errorf("got %q, want %q", body, want)
		}
		return err
	})
}

func (h *hosts) children(node string) map[sup.ChildID]sup.ChildInfo {
	var list struct{ Children []sup.ChildInfo }
	body, _ := harness.Get(h.Node(node).Admin + "/v1/supervisors/shop/children") // callers check the result
	_ = json.Unmarshal([]byte(body), &list)
	byID := map[sup.ChildID]sup.ChildInfo{}
	for _, c := range list.Children {
		byID[c.ID] = c
	}
	return byID
}

// restartedBy returns the children that get a new incarnation while a script runs.
func (h *hosts) restartedBy(script string) string {
	before := h.children("n1")
	h.Run(script)
	var ids []string
	for id, c := range h.children("n1") {
		if c.Incarnation != before[id].Incarnation || c.RestartCount != before[id].RestartCount {
			ids = append(ids, string(id))
		}
	}
	slices.Sort(ids)
	return strings.Join(ids, " ")
}

func TestComposeProjectOnThreeHosts(t *testing.T) {
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres")
	if _, err := exec.LookPath("redis-server"); err != nil || len(found) == 0 {
		t.Skip("needs Debian's postgresql and redis-server")
	}
	s := enter(t)
	if s == nil {
		return
	}
	s.writeComposeProject(filepath.Dir(found[0]))
	h := &hosts{s.NewHosts(harness.Config{})}
	for i, name := range h.Names() {
		h.Must(h.Node(name).Configure(fmt.Sprintf("routes: {http: '127.0.0.1:808%d', https: '127.0.0.1:844%[1]d'}", i+1)))
	}
	h.StartNodes(h.Names()...)
	h.Run(oldHost + s.guideBlock("compose", "docker compose stop"))
	const apply = "supnode apply --watch 0 shop/compose.yaml shop/sandbox.yaml"
	told := h.Run(apply)
	h.Contains(told, "the Compose project shop", "volume shop/redis-data is new")
	h.answers("n1", "/cgi-bin/ping", "PONG")
	h.Contains(h.Run("supnode exec shop/web -- env"), "EMPTY=\n", "PORT=1234\n", "odd.name=a \"b\"\nc")
	h.Contains(h.Run("supnode exec shop/redis -- sh -c 'stat -c %a /run/secrets/motto; cat /run/secrets/motto'"), "444\nalways running")

	began := time.Now()
	if ids := h.restartedBy(apply); ids != "" {
		t.Errorf("an unchanged project restarted %s", ids)
	}
	t.Logf("the unchanged apply took %s", time.Since(began))
	if ids := h.restartedBy(apply + " --build --pull"); ids != "" {
		t.Errorf("an unchanged build restarted %s", ids)
	}

	// The second version has new code and a new variable, and is deployed while rows are added.
	s.Write("shop/web/root/app/version", "v2")
	s.RunOn("builder", "echo RELEASE=2 >> shop/app.env")
	secrets := h.Run("supnode secrets list")
	told += h.Run(apply + " --dry-run")
	h.Contains(told, "variables: +RELEASE")
	if now := h.Run("supnode secrets list"); now != secrets {
		t.Error("a dry run stored a secret")
	}
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	var rows atomic.Int64
	wg.Go(func() {
		for row := 0; ctx.Err() == nil; row++ {
			if _, err := routed(h.Names()[row%3], fmt.Sprint("/cgi-bin/add?", row)); err != nil {
				t.Errorf("request %d failed during the deploy: %v", row, err)
				return
			}
			rows.Add(1)
		}
	})
	awaitRequests := func() {
		want := rows.Load() + 3
		await.True(t, "a request to each host", func() bool { return rows.Load() >= want || t.Failed() })
	}
	awaitRequests()
	if ids := h.restartedBy(apply + " --build"); ids != "migrate web.1 web.2" {
		t.Errorf("the deploy restarted %q", ids)
	}
	awaitRequests()
	stop()
	wg.Wait()
	t.Logf("%d requests during the deploy", rows.Load())
	h.answers("n1", "/version", "v2")
	h.Contains(h.Run(`supnode exec shop/web -- sh -c 'psql "$DATABASE_URL" -c "\\dt"'`), "v1", "v2")
	h.Contains(h.Run("supnode sup rollback shop 1 --dry-run"), "earlier values of variables")
	told += h.Run("supnode sup export shop; supnode convert shop/compose.yaml; supnode sup history shop; supnode children list shop -o json")
	told += h.Run("supnode events --since 1h -o json")
	if h.Contains(told, "child_started"); strings.Contains(told, composePassword) {
		t.Error("the password was shown")
	}

	children := h.children("n1")
	home, lost := string(children["db"].Node), string(children["web.1"].Node)
	if lost == home {
		lost = string(children["web.2"].Node)
	}
	h.Must(h.Node(lost).Kill())
	await.Nil(t, "both replicas to run on the remaining hosts", func() error {
		children := h.children(home)
		for _, id := range []sup.ChildID{"web.1", "web.2"} {
			if c := children[id]; c.Status != sup.StatusRunning || string(c.Node) == lost {
				return fmt.Errorf("%s is %s on %s: %s", id, c.Status, c.Node, c.PendingReason)
			}
		}
		return nil
	})
	h.answers(home, "/cgi-bin/count", fmt.Sprint(rows.Load()+1))
}

func TestComposeFailures(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.Push("v1", "shop/web:1", "")
	h := s.startHosts(1)
	project := func(service string) string {
		s.Write("shop/compose.yaml", s.Expand("services:\n  db:\n    image: REGISTRY/shop/web:1\n    "+service))
		return "supnode apply --watch 0 shop/compose.yaml"
	}

	s.Write("shop/.env", "DB_PASSWORD="+composePassword)
	out, _ := h.Try(project(`environment: [DB_PASSWORD]
    command: sh -c 'echo "$$DB_PASSWORD was rejected"; exit 1'
  web: {image: "REGISTRY/shop/web:1", depends_on: {db: {condition: service_completed_successfully}}}`))
	h.Contains(out, "[redacted] was rejected")
	h.Await("supnode logs shop/db", "was rejected")
	h.Run("supnode sup stop shop")

	s.Write("shop/data/row", "imported")
	s.Write("shop/conf/init.sh", "#!/bin/sh\ncat /data/row\nexit 3\n")
	apply := project(`volumes: [./data:/data, "./conf:/conf:ro"]
    healthcheck: {test: [CMD, /conf/init.sh], interval: 1s, timeout: 2s, retries: 1}
  admin: {image: "REGISTRY/shop/web:1"}
  web: {image: "REGISTRY/shop/web:1", depends_on: {db: {condition: service_healthy}}}`)
	h.Refuses(apply, "compose.yaml:4:15: ./data has files", "volumes import shop/data")
	h.Run("tar -cC shop/data . | supnode volumes import shop/data n1")
	h.Refuses(apply, "db is not healthy", `status 3 and prints "imported"`, "stop shop")
	h.Await("supnode exec shop/admin -- wget -qO- db", "v1") // as in Compose, its name leads to it meanwhile

	const corrected = `volumes: [./data:/data]
    stop_grace_period: 0s
  web: {image: "REGISTRY/shop/web:1", stop_grace_period: 0s, healthcheck: {%s}}
  tool: {image: "REGISTRY/shop/web:1", profiles: [tools], environment: [ROLE=tool]}`
	h.Contains(h.Run(project(fmt.Sprintf(corrected, `test: "true"`))), "local changes to ./data are not deployed")
	h.Contains(h.Run("supnode run --from shop/tool --entrypoint sh -- -c env"), "ROLE=tool")
	h.Refuses(project(fmt.Sprintf(corrected, `test: "false", interval: 1s, timeout: 1s, retries: 1`)), "web is not healthy", "sup cancel shop")
	h.Run("supnode sup cancel shop")
	await.Nil(t, "the previous version of web", func() error {
		if c := h.children("n1")["web"]; c.Status != sup.StatusRunning {
			return fmt.Errorf("it is %s", c.Status)
		}
		return nil
	})

	// A manifest's start is undone, but can still be examined.
	s.Write("job.yaml", s.Expand(`{name: job, children: [{id: a, image: "REGISTRY/shop/web:1", command: sh, args: [-c, "echo no table; exit 3"],
  restart: transient, ready: {exit: true}}, {id: b, image: "REGISTRY/shop/web:1", after: [a]}]}`))
	h.Refuses("supnode apply job.yaml", "no table")
	h.Await("supnode logs job", "a | no table")
	h.Await("supnode status 2>&1 | grep -o 'its start failed' || true", "its start failed")

	// A project that exists without compose: true keeps its conversion.
	const old = `services: {a: {image: "REGISTRY/shop/web:1", volumes: ["data:/data"], healthcheck: {test: "true"}}}`
	s.Write("old/compose.yaml", s.Expand(old))
	s.Write("old/legacy.yaml", "x-supnode: {compose: false}")
	h.Run("supnode apply --watch 0 old/compose.yaml old/legacy.yaml")
	h.Run("supnode apply --dry-run -o json old/compose.yaml", `"changes": []`, "keeps the rules of cluster version 5")
}
