package compose

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

func TestWritableDirectories(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("needs git")
	}
	const (
		source   = "echo 1 > d/app; git add .; "
		uploaded = `"${FILES_DIR}/d:/d:ro"`
		volume   = `["d:/d"]`
		refused  = "./d has files"
	)
	for name, c := range map[string]struct {
		script, service string
		newVolumes      bool
		uploads         map[string][]string
		existing        []sup.ChildID
		want            []string // a leading ! negates; has:NAME is an entry of a bundle that no path describes
	}{
		"tracked":                      {script: source, want: []string{uploaded, `"from":"d"`, "mounted read-only", "!" + refused}},
		"untracked":                    {script: "echo 1 > d/rows", want: []string{volume, refused}},
		"no repository":                {script: source + "rm -rf .git", want: []string{volume, refused}},
		"placeholders":                 {script: "touch d/.gitkeep d/README.md; git add .", want: []string{volume, "only placeholders", "!" + refused}},
		"placeholder of data":          {script: "mkdir d/e; touch d/e/.keep; git add .; echo 1 > d/rows", want: []string{volume, refused}},
		"existing volume":              {script: source, existing: []sup.ChildID{"d"}, want: []string{volume, "not deployed"}},
		"new volumes":                  {script: source, newVolumes: true, want: []string{volume}},
		"new volumes, deployed upload": {script: source, newVolumes: true, uploads: map[string][]string{"a": {"/d"}}, want: []string{uploaded}},
		"new volumes, other uploads":   {script: source, newVolumes: true, uploads: map[string][]string{"a": {"/e"}, "b": {"/d"}}, want: []string{volume}},
		"failure of Git":               {script: source + "echo damaged > .git/index", want: []string{refused, "Git failed"}},
		"submodule": {script: `git init -q d/s; cd d/s; echo rows > .gitignore; touch app rows; git add .
			git -c user.name=a -c user.email=a@a.test commit -qm a; cd ../..; git submodule -q add ./d/s d/s`,
			want: []string{uploaded, "Git ignores (s/rows)"}},
		"namesake": {script: source + "git mv d dd", service: "volumes: [./dd:/d, dd:/e]", existing: []sup.ChildID{"dd"},
			want: []string{uploaded, `"dd:/e"`}},
		"replicas":       {script: source, service: "volumes: [./d:/d], scale: 2", want: []string{uploaded}},
		"unfit":          {script: source + "ln -s ../out d/link", want: []string{volume, refused, "outside the bundle"}},
		"named like it":  {script: "echo 1 > d/d; git add .", want: []string{"/d_:/d:ro"}},
		"empty":          {service: "volumes: ['./d:/d:ro']", want: []string{"/d/empty:/d:ro", "has:empty"}},
		"ignored files":  {script: source + "echo rows > .gitignore; touch d/rows d/new", want: []string{"has:app", "has:new", "!has:rows", "Git ignores (rows)"}},
		"ignored parent": {script: source + "echo d > .gitignore; touch d/rows", want: []string{"has:app", "!has:rows"}},
		"mount points": {script: source + "touch new", service: "volumes: [./d:/d, /d/rows, './new:/d/new:ro']",
			want: []string{uploaded, `"a-d-rows:/d/rows"`, "has:rows", "has:new"}},
		"private files": {script: "echo A=1 | tee d/.env > d/new; " + source, service: "volumes: [./d:/d], env_file: d/new",
			want: []string{`"d-.env":{"secret"`, `"d-new":{"secret"`, "has:new", "size:2", "d/new is stored as a secret"}},
		"whole project": {script: source + "mkdir rows", service: "volumes: ['.:/d', ./rows:/data]",
			want: []string{uploaded, `"rows:/data"`, "!has:rows", "size:2", "does not see ./rows"}},
		"relative entrypoint": {script: source + "head -c 600000 /dev/zero > d/big", service: "volumes: [./d:/d], entrypoint: ./app, working_dir: /d",
			want: []string{`"bundle":"d"`, `"command":"/d/app"`}},
		"too large together": {script: "mkdir e f; head -c 400000 /dev/zero | tee d/a e/a > f/a; git add .",
			service: "volumes: [./d:/d, ./e:/e, ./f:/f]", want: []string{uploaded, `"bundle":"f"`}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			if c.service == "" {
				c.service = "volumes: [./d:/d]"
			}
			must(0, os.WriteFile("compose.yaml", []byte("volumes: {dd: {}}\nservices: {a: {image: x, "+c.service+"}}"), 0o644))
			cmd := exec.Command("sh", "-ec", "umask 022; git init -q --template=; mkdir d; "+c.script)
			cmd.Env = []string{"PATH=" + os.Getenv("PATH")}
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
			r, err := convertFile(t, "compose.yaml", Known{Volumes: c.existing, NewVolumes: c.newVolumes, Uploads: c.uploads})
			if err != nil {
				t.Fatal(err)
			}
			got := fmt.Sprintln(string(r.Manifest), r.Advice, r.Notes)
			for _, v := range r.Volumes {
				got += v.Missing.Message
			}
			for _, b := range r.Bundles {
				got += fmt.Sprint(" size:", b.Size)
				for _, entry := range []string{"app", "new", "rows", "empty"} {
					if !b.Lacks(entry) {
						got += " has:" + entry
					}
				}
			}
			for _, want := range c.want {
				if text, negated := strings.CutPrefix(want, "!"); strings.Contains(got, text) == negated {
					t.Errorf("want %s in %s", want, got)
				}
			}
			if len(r.Warnings) > len(r.Advice) {
				t.Errorf("validate --strict would fail: %q", r.Warnings)
			}
		})
	}
}
