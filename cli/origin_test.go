package cli_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

func TestApplyKeepsTheAppOfAnotherRepository(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("needs git")
	}
	s, dir := startServer(t, ""), t.TempDir()
	checkouts := exec.Command("sh", "-ec", `for name in florist dentist; do
		git init -q --template= $name; git -C $name remote add origin git@git.test:$name.git
		echo "{name: site, spread: $name}" > $name/site.yaml; git -C $name add .; done`)
	checkouts.Dir, checkouts.Env = dir, []string{"PATH=" + os.Getenv("PATH")}
	if out, err := checkouts.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	apply := func(name string) string { return "apply --watch 0 " + filepath.Join(dir, name, "site.yaml") }
	s.prints(0, apply("florist"))
	s.prints(1, apply("dentist"), "git.test/florist", "git.test/dentist", "--confirm-origin")
	s.prints(0, "sup export site", "spread: florist")
	s.prints(0, apply("dentist")+" --confirm-origin")
	s.prints(0, apply("florist"))
	s.prints(0, apply("dentist"))
}

func TestApplyRefusesACommentInAnEnvFileOfTheNode(t *testing.T) {
	t.Parallel()
	s := startServer(t, "")
	file := s.write("app.env", "A=1\nALLOW_SIGNUP=false # closed\n")
	manifest := s.write("shop.yaml", "{name: shop, children: [{id: web, command: /bin/sleep, args: [1000], env_file: "+file+"}]}")
	s.prints(1, "apply "+manifest, "line 2 of env_file "+file+" on n1", `NAME="value" # comment`)
}
