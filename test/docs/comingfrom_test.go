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
			runGuideScript(t, withExamples(t, read(t, "testdata/coming-from/"+name+".sh"), blocks, map[int]bool{}))
		})
	}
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
	case key == "network", key == "init", key == "shm_size", strings.Contains(fields, "healthcheck"):
		fields += "\n    image: nginx"
	}
	if key == "command" {
		key, fields = "(command|args)", strings.Replace(fields, ", args:", "\n    args:", 1)
	}
	return regexp.MustCompile(`(?m)^`+indent+key+`:.*\n`).ReplaceAllString(manifest, "") + indent + fields + "\n"
}
