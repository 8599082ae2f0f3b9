//go:build integration

package docs

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/supnode/supnode/supervisor"
)

// Each row of the page maps another tool's feature to supnode. Its fields are validated as part of
// the page's manifest, and its commands are run.
func TestComingFrom(t *testing.T) {
	t.Parallel()
	page := read(t, filepath.Join("..", "..", "docs", "start", "coming-from.md"))
	bin, dir := build(t), t.TempDir()
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	web := strings.NewReplacer("/usr/bin/python3", "/bin/sleep", "[-m, http.server, 8080]", "[1000]").Replace(first(page, "yaml")) // which every host has
	write("web.yaml", web)
	write("n1.yaml", `node: {name: n1, data_dir: data, tags: {zone: a}}
cluster: {lease_ttl: 10s, servers: [{name: n1, addr: 127.0.0.1:7101}]}
exec: {enabled: true, allow: [/**]}
`)
	var script strings.Builder
	script.WriteString("set -eu\nsupnode start --config n1.yaml > n1.log 2>&1 &\nuntil supnode nodes list > /dev/null 2>&1; do sleep 0.1; done\n")
	rows := 0
	for line := range strings.Lines(page) {
		cells := strings.Split(line, " | ")
		if len(cells) != 2 || strings.HasPrefix(line, "| Other tools") {
			continue
		}
		rows++
		web := web
		if without := regexp.MustCompile("without `(\\w+)`").FindStringSubmatch(cells[1]); without != nil {
			web = regexp.MustCompile(`(?m)^ *`+without[1]+`:.*\n`).ReplaceAllString(web, "")
		}
		for _, code := range regexp.MustCompile("`[^`]+`").FindAllString(cells[1], -1) {
			code = strings.Trim(code, "`")
			switch key, _, field := strings.Cut(code, ": "); {
			case strings.HasPrefix(code, "supnode scale"):
				write("set.yaml", with(web, "count", "count: 1"))
				fmt.Fprintf(&script, "supnode apply set.yaml\n%s\n", code)
			case strings.HasPrefix(code, "supnode children signal"): // an earlier signal may have ended the child
				fmt.Fprintf(&script, "await '%s'\n", code)
			case strings.HasPrefix(code, "supnode "):
				fmt.Fprintf(&script, "cat << 'END'\n$ %s\nEND\n%s\n", code, code)
			case field && key != "exec.users":
				checkManifest(t, with(web, key, code))
			}
		}
	}
	if rows < 40 {
		t.Fatalf("only %d rows are found", rows)
	}
	if out, err := shell(t, bin, dir, script.String()); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// The page's complete manifests run with gunicorn, Celery, nginx and php-fpm. Its advice is tried with other
// lines of a Procfile, and with launchers.
func TestComingFromWithRealPrograms(t *testing.T) {
	t.Parallel()
	blocks := codeBlock.FindAllStringSubmatch(read(t, "../../docs/start/coming-from.md"), -1)
	for _, name := range []string{"procfile", "php", "lines", "launchers"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			runGuideScript(t, withExamples(t, read(t, "testdata/coming-from/"+name+".sh"), blocks, map[string]bool{}))
		})
	}
}

// Each row of the section Restart gets a child that crashes once, one that exits cleanly once, and one that runs
// until its node restarts. The last must return, and a child that stays down after a crash must not look healthy.
func TestRestartRowsThroughACrashAnExitAndAReboot(t *testing.T) {
	t.Parallel()
	_, section, _ := strings.Cut(read(t, "../../docs/start/coming-from.md"), "\n## Restart\n")
	section, _, _ = strings.Cut(section, "\n## ")
	var manifests []string
	var checks, afterReboot string
	for line := range strings.Lines(section) {
		setting, translation, isRow := strings.Cut(line, " | ")
		if !isRow || strings.HasPrefix(line, "| Other tools") {
			continue
		}
		var fields, supervisorFields string
		for _, field := range regexp.MustCompile("`(\\w+: [^`]+)`").FindAllStringSubmatch(translation, -1) {
			fields += ", " + field[1]
		}
		if strings.HasPrefix(translation, "Supervisor:") {
			fields, supervisorFields = "", fields
		}
		name := fmt.Sprint("row", len(manifests))
		manifest := "{name: " + name + supervisorFields + ", children: ["
		for _, status := range []string{"75", "0", "none"} {
			manifest += fmt.Sprintf(`{id: exit-%s, dir: $PWD, command: $PWD/service, args: [%s.%[1]s, "%[1]s"]%[3]s}, `, status, name, fields)
		}
		manifests = append(manifests, manifest+"]}")

		restarts := func(status string) string { return fmt.Sprintf("await 'started %s.%s 2'\n", name, status) }
		if strings.Contains(setting, "`Restart=no`") {
			checks += fmt.Sprintf("await 'supnode status %s | has \"exit-75 is down\"'\nexits 1 started %[1]s.75 2\n", name)
		} else {
			checks += restarts("75")
		}
		if strings.Contains(fields, "transient") {
			checks += fmt.Sprintf("await 'supnode show %s/exit-0 | has exited'\n", name)
		} else {
			checks += restarts("0")
		}
		afterReboot += restarts("none")
	}
	if len(manifests) < 9 {
		t.Fatalf("only %d rows are found", len(manifests))
	}
	runGuideScript(t, `start_node 1
node=$!
started() { [ "$(wc -l < "$1")" -ge "$2" ]; }
script_at service 'echo >> $1; [ $(wc -l < $1) = 1 -a $2 != none ] || exec sleep 1000; until [ -e exit ]; do sleep 0.5; done; exit $2'
supnode apply --watch 0 - << END
`+strings.Join(manifests, "\n---\n")+"\nEND\ntouch exit\n"+checks+"kill $node\nwait $node\nstart_node 1\n"+afterReboot)
}

// with sets fields in the page's manifest, and adds a child "db" to depend on.
func with(manifest, key, fields string) string {
	manifest = strings.Replace(manifest, "children:\n", "children:\n  - {id: db, command: /bin/sleep, args: [1000]}\n", 1) + "\n"
	indent := "    "
	for field := range reflect.TypeFor[supervisor.Spec]().Fields() {
		if name, _, _ := strings.Cut(field.Tag.Get("json"), ","); name == key {
			indent = ""
		}
	}
	switch {
	case key == "container_port", key == "volumes":
		fields += "\n    image: nginx\n    port: 8080"
	case key == "max_retries":
		fields += "\n    restart: transient"
	case key == "network", key == "init", key == "shm_size", strings.Contains(fields, "healthcheck"):
		fields += "\n    image: nginx"
	}
	if key == "command" {
		key, fields = "(command|args)", strings.Replace(fields, ", args:", "\n    args:", 1)
	}
	return regexp.MustCompile(`(?m)^`+indent+key+`:.*\n`).ReplaceAllString(manifest, "") + indent + fields + "\n"
}
