package docs

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/machine"
)

// TestTutorial runs the tutorial's commands against three hosts that share only a network.
func TestTutorial(t *testing.T) {
	t.Parallel()
	for _, tool := range []string{"go", "curl", "nsenter", "setpriv", "mount"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("%s is not installed", tool)
		}
	}
	if os.Geteuid() != 0 {
		t.Skip("needs root to run the nodes as the package's user")
	}
	bin := build(t)
	root, err := filepath.Abs(filepath.Join("..", ".."))
	if err != nil {
		t.Fatal(err)
	}
	// Disabling cgo compiles the network packages a second time, so only a long run follows the page in that.
	cgo := []byte("0")
	if !machine.Long() {
		cgo, err = exec.Command("go", "env", "CGO_ENABLED").Output()
		expect.NoError(t, err)
	}
	useCgo := "CGO_ENABLED=" + string(bytes.TrimSpace(cgo))
	// The page builds this too, which must not count against its deadline when the cache is empty.
	compile := exec.Command("go", "build", "-o", os.DevNull, filepath.Join(root, "examples", "hello", "main.go"))
	compile.Env = append(os.Environ(), useCgo)
	if out, err := compile.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	path := filepath.Join(root, "docs", "start", "tutorial.md")
	page := strings.ReplaceAll(read(t, path), "CGO_ENABLED=0", useCgo)
	all := steps(page)

	// The page asks for these steps in prose. Each precedes the first block after that text.
	for prose, commands := range map[string]string{
		"You need three Linux hosts": fmt.Sprintf("UNIT=%q LEASE_TTL=%s\nexport SUPNODE_CONFIG_DIR=$PWD/config\nln -s %q .\n%s",
			filepath.Join(root, "packaging", "supnode.service"), machine.Stretch(3*time.Second),
			filepath.Join(root, "examples"), read(t, filepath.Join("testdata", "hosts.sh"))),
		"The cluster forms a few seconds": `for try in {1..600}; do [ "$(supnode nodes list 2> /dev/null | grep -cw up)" != 3 ] || break; sleep 0.1; done`,
		"Save this *manifest*":            "cat > shop.yaml << 'END'\n" + first(page, "yaml") + "END",
		"disconnect it from the network":  "ip link set cable3 nomaster",
		"Now disconnect n2":               "ip link set cable2 nomaster",
		"Start or reconnect both":         "ip link set cable2 master lan; ip link set cable3 master lan",
	} {
		before, _, found := strings.Cut(page, prose)
		i := slices.IndexFunc(all, func(s step) bool { return s.line > strings.Count(before, "\n") })
		if !found || i < 0 {
			t.Fatalf("no commands follow %q", prose)
		}
		all[i].run = commands + "\n" + all[i].run
	}
	// That page's first example is meant for such a cluster.
	runSteps(t, path, bin, append(all, steps(read(t, filepath.Join(root, "docs", "operating", "monitoring.md")))[0]))
}

func TestTutorialIsShort(t *testing.T) {
	t.Parallel()
	setup, _, _ := strings.Cut(read(t, filepath.Join("..", "..", "docs", "start", "tutorial.md")), "\ncurl ")
	perHost := regexp.MustCompile(`(?m)^for .*\n +scp .*\n +ssh .*\ndone$`)
	var others []string
	for _, s := range steps(setup + "\n```") {
		others = slices.AppendSeq(others, strings.Lines(perHost.ReplaceAllString(s.run, "")))
	}
	if files := strings.Count(setup, "```yaml"); files != 1 || len(others) > 4 {
		t.Errorf("before the app answers, the tutorial needs %d files and, besides a copy and a start per host, %q", files, others)
	}
}

// The README's cluster section is an excerpt of the tutorial, so TestTutorial covers it.
func TestReadmeClusterMatchesTutorial(t *testing.T) {
	t.Parallel()
	tutorial := read(t, filepath.Join("..", "..", "docs", "start", "tutorial.md"))
	_, section, _ := strings.Cut(read(t, filepath.Join("..", "..", "README.md")), "## Run a cluster")
	section, _, _ = strings.Cut(section, "\n## ")
	if manifest := first(section, "yaml"); manifest != first(tutorial, "yaml") {
		t.Errorf("the README's manifest differs from the tutorial's:\n%s", manifest)
	}
	blocks := steps(section)
	if len(blocks) == 0 {
		t.Fatal("the section has no commands")
	}
	for _, block := range blocks {
		for line := range strings.SplitSeq(block.run, "\n") {
			if command, _, _ := strings.Cut(line, " # "); !strings.Contains(tutorial, "\n"+strings.TrimRight(command, " ")+"\n") {
				t.Errorf("the tutorial does not run %q", command)
			}
		}
	}
}
