package cli

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestValidateNeedsNoCluster(t *testing.T) {
	t.Parallel()
	const intensity = "restart_intensity: {exceeded: wait}\n"
	for _, c := range []struct {
		name, text string
		flags      []string
		status     int
		want       []string
	}{
		{"valid", "name: a\nchildren: [{id: w, bundle: ./dist, command: ./w}]\n---\nname: b\n", nil, 0, []string{"supervisor a is valid", "supervisor b is valid"}},
		{"json", "name: a\n", []string{"-o", "json"}, 0, []string{`"supervisor": "a"`}},
		{"errors in all documents", "name: a\nchildren:\n  - {id: w, command: /w, replicas: 2}\n---\nname: b\nstrategy: all\n", nil, 2,
			[]string{`m.yaml:3:26: unknown field "replicas"; did you mean "count"?`, "m.yaml:6:11: "}},
		{"errors as json", "name: a\nspreed: zone\n", []string{"-o", "json"}, 2, []string{`"location":"spreed"`, `"line":2`}},
		{"missing bundle", "name: a\nchildren: [{id: w, bundle: ./build, command: ./w}]\n", nil, 2, []string{"build"}},
		{"no port for a probe", "name: a\nchildren: [{id: w, command: /w, ready: {http: 'http://localhost:${PORT}/'}}]\n", nil, 2, []string{"child's port field"}},
		{"no port for args", "name: a\nchildren: [{id: w, command: /w, args: ['-p${PORT}']}]\n", nil, 0, []string{"warning: ", "has no port field"}},
		{"strict", "name: a\nrestart_intensity: {exceeded: stop}\n" +
			"children: [{id: s, supervisor: {children: [{id: w, command: /w, count: 2}]}}]\n",
			[]string{"--strict"}, 1, []string{"default restart_intensity"}},
		{"PORT from env", intensity + "name: a\nchildren: [{id: w, command: sh, args: [-c, 'w ${PORT}'], env: {PORT: 80}}]\n", []string{"--strict"}, 0, nil},
		{"compose", "services: {a: {image: x, restart: always}}\n", []string{"--strict", "-p", "shop"}, 0, []string{"supervisor shop is valid"}},
		{"compose warning", "services:\n  a: {image: x, labels: [b]}\n", []string{"--strict"}, 1, []string{"line 2: labels is ignored"}},
		{"compose errors in the manifest", "services:\n  a:\n    image: x\n    x-supnode: {cuont: 2}\n", nil, 2,
			[]string{`m.yaml:4:17: a: cuont: unknown field`}},
		{"missing program", "name: a\nchildren: [{id: w, bundle: ./dist, command: ./x}]\n", []string{"--strict"}, 0,
			[]string{"apply will refuse", "has no file ./x"}},
		{"one volume on two nodes", "volumes: {vv: {}}\nservices:\n  a: {image: x, volumes: [vv:/v], x-supnode: {selector: {node: n1}}}\n" +
			"  b: {image: z, volumes: [vv:/v], x-supnode: {selector: {node: n2}}}\n", []string{"--strict"}, 0, []string{"pinned to n1 and n2"}},
		{"files too large together", "services: {a: {image: x, entrypoint: /w, volumes: ['./dist:/a:ro', './dist:/b:ro', './dist:/c:ro', './dist:/d:ro']}}\n",
			[]string{"--strict"}, 0, []string{"apply will refuse", "files are limited"}},
		{"private file", "services: {a: {image: x, volumes: ['./login:/l:ro']}}\n", []string{"--strict"}, 0, []string{"login is stored as a secret"}},
		{"directory with data", "services: {a: {image: x, volumes: [./dist:/d]}}\n", []string{"--strict"}, 0, []string{"apply will refuse", "./dist has files"}},
		{"missing Dockerfile", "services: {a: {build: dist}}\n", []string{"--strict"}, 0, []string{"apply will refuse", "Dockerfile"}},
		{"second copy", "services: {a: &a {image: x, environment: [A=1], volumes: [./d:/d]}, b: *a}\n", []string{"--strict"}, 0, []string{"the same program"}},
		{"one port twice", "name: a\nchildren: [{id: w, command: /w, publish: 80}]\n---\nname: b\nchildren: [{id: w, command: /w, publish: 80}]\n",
			[]string{"--strict"}, 0, []string{"also has the published port 80"}},
		{"advice on a host path", "services: {a: {image: x, scale: 2, volumes: ['/srv:/d:ro']}}\n", []string{"--strict"}, 0, []string{"can move"}},
		{"advice on an inactive service", "services: {a: {image: x}, b: {image: x, profiles: [p], command: [$PATH]}}\n", []string{"--strict"}, 0, []string{"PATH"}},
		{"advice on keep", "name: a\nstrategy: one_for_all\nchildren: [{id: w, image: x, volumes: ['vv:/v']}]\n", []string{"--strict"}, 0, []string{"is cut off"}},
		{"compose flag for a manifest", "name: a\n", []string{"--profile", "b"}, 2, []string{"only to Compose files"}},
		{"config", "node: {name: n1}\nsupervisors:\n  - {name: a, childen: []}\n", []string{"--config"}, 2, []string{`m.yaml:3:15: unknown field "childen"`}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			file := filepath.Join(dir, "m.yaml")
			if err := errors.Join(os.Mkdir(filepath.Join(dir, "dist"), 0o755), os.WriteFile(filepath.Join(dir, "dist", "w"), make([]byte, 400<<10), 0o755),
				os.WriteFile(filepath.Join(dir, "login"), []byte("1"), 0o600), os.WriteFile(file, []byte(c.text), 0o644)); err != nil {
				t.Fatal(err)
			}
			var out strings.Builder
			status := Program{Name: "supnode"}.Run(t.Context(), slices.Concat([]string{"validate"}, c.flags, []string{file}), IO{Out: &out, Err: &out})
			if status != c.status || slices.ContainsFunc(c.want, func(want string) bool { return !strings.Contains(out.String(), want) }) {
				t.Errorf("status %d, want %d and %q:\n%s", status, c.status, c.want, &out)
			}
		})
	}
}

func TestComposeFilesMergeUnlessTheyAreSeparateProjects(t *testing.T) {
	t.Parallel()
	const whole, partial = "services: {db: {image: x}}", "services: {db: {user: u}}"
	for _, c := range []struct {
		second, text, name string
		projects           int
	}{
		{"shop/deploy/prod.yaml", whole, "", 1},
		{"shop/prod/compose.yaml", partial, "", 1},
		{"shop/monitoring/compose.yaml", whole, "", 2},
		{"deploy/prod.yaml", whole, "", 1},
		{"prod/compose.yaml", partial, "", 1},
		{"blog/compose.yaml", whole, "", 2},
		{"blog/prod.yaml", "name: blog\n" + whole, "", 2},
		{"blog/compose.yaml", whole, "shop", 1},
	} {
		dir, args := t.TempDir(), []string{"validate", "--project-name=" + c.name}
		for _, file := range [][2]string{{"shop/compose.yaml", whole}, {c.second, c.text}} {
			name := filepath.Join(dir, file[0])
			if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(file[1]), 0o644)); err != nil {
				t.Fatal(err)
			}
			args = append(args, name)
		}
		var out strings.Builder
		Program{Name: "supnode"}.Run(t.Context(), args, IO{Out: &out, Err: &out})
		if strings.Count(out.String(), "is valid") != c.projects {
			t.Errorf("%+v:\n%s", c, &out)
		}
	}
}
