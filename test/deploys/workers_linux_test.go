//go:build integration

package deploys

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/machine"
)

// The jobs of these apps outlast the default stop, and note their beginning and their end.
const (
	sidekiqApp = `require "sidekiq"
class Job
  include Sidekiq::Worker
  def perform(i)
    File.write("begun", "#{i}\n", mode: "a")
    sleep 15
    File.write("done", "#{i}\n", mode: "a")
  end
end`
	celeryApp = `import celery, os, time
app = celery.Celery(broker=os.environ["REDIS_URL"])
app.conf.worker_concurrency = 6
@app.task
def job(i):
    print(i, file=open("begun", "a"), flush=True)
    time.sleep(15)
    print(i, file=open("done", "a"), flush=True)`
)

func TestGuideWorkersLoseNoJob(t *testing.T) {
	machine.SkipUnlessRelease(t)
	guide, err := os.ReadFile("../../docs/guides/workers.md")
	expect.NoError(t, err)
	manifests := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(string(guide), -1)
	for i, w := range []struct{ name, file, source, enqueue string }{
		{"sidekiq", "app.rb", sidekiqApp, `ruby -r ./app.rb -e '12.times { |i| Job.perform_async(i) }'`},
		{"celery", "app.py", celeryApp, `/usr/bin/python3 -c 'import app; [app.job.delay(i) for i in range(12)]'`},
	} {
		t.Run(w.name, func(t *testing.T) {
			t.Parallel()
			for _, program := range []string{w.name, "redis-server"} {
				if _, err := exec.LookPath("/usr/bin/" + program); err != nil {
					t.Skip("needs " + program)
				}
			}
			c := harness.Start(t, harness.Config{Nodes: 3, Servers: 1, Timing: harness.Lease(2*time.Second, time.Minute)})
			port := machine.Base(1) + 1
			url := fmt.Sprint("redis://127.0.0.1:", port)
			c.CLI("apply", c.Write("redis.yaml", fmt.Sprintf(redisManifest, port)))
			c.Run("printf " + url + " | supnode secrets put redis-url")
			c.Write(w.file, w.source)
			// Debian's programs stand in for those of the app.
			c.Write("bin/sidekiq", "#!/bin/sh\nexec /usr/bin/sidekiq -r ./app.rb \"$@\"")
			c.Write("venv/bin/celery", "#!/bin/sh\nexec /usr/bin/python3 -m celery \"$@\"")
			c.Run("chmod +x bin/sidekiq venv/bin/celery")
			manifest := strings.ReplaceAll(manifests[i][1], "/srv/shop", c.Dir)
			c.CLI("apply", c.Write("shop.yaml", manifest), "--watch", "20s")
			c.Write("shop.yaml", manifest+"    env: {RELEASE: two}\n")
			for _, request := range []string{"supnode apply shop.yaml --watch 20s", "supnode nodes drain n2 --wait; supnode nodes drain n3 --wait"} {
				c.Run(": > begun; : > done; REDIS_URL=" + url + " " + w.enqueue)
				c.Await("test $(wc -l < begun) -ge 8")
				c.Run(request)
				c.Await("test $(sort -u done | wc -l) = 12")
				if begun := strings.Fields(c.Read("begun")); len(begun) != 12 {
					t.Errorf("%s has interrupted jobs: %v", request, begun)
				}
			}
		})
	}
}

const redisManifest = `name: redis
selector: {node: n1}
children:
  - {id: server, command: /usr/bin/redis-server, args: [--bind, 127.0.0.1, --port, "%d", --save, ""]}
`
