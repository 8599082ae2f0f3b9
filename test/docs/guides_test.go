//go:build integration

package docs

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// otherExamples lists the blocks that neither run verbatim nor are used by their guide's script. It
// identifies each by a part of its text, and gives the test that runs it or the reason that none can.
var otherExamples = map[string]map[string]string{
	"README.md": {
		"go run ./cmd/supnode dev": "the tests of cli/dev run the first command, and CI the others",
		"data_dir: n1":             "TestReadmeServers",
		"for i in 2 3":             "TestReadmeServers",
		"curl -sS":                 "TestReadmeServers",
		`"id":"w.1"`:               "TestReadmeServers",
		"pkill":                    "TestReadmeServers",
		"child_migrated":           "TestReadmeServers",
		"./test/jepsen-lite":       "TestReadmeChaosRun",
		"No violations":            "TestReadmeChaosRun",
		"supnode init":             "TestReadmeClusterMatchesTutorial",
		"image: postgres:17":       "TestReadmeClusterMatchesTutorial",
		"func main()":              "TestReadmeActors",
		"name: stats":              "TestReadmeActors",
	},
	"backups.md": {
		"RESTIC_PASSWORD=": "TestVolumesAreRestoredWithEachMethod",
		"backups setup":    "TestVolumesAreRestoredWithEachMethod",
		"backups run":      "TestVolumesAreRestoredWithEachMethod",
		"LAST SUCCESS":     "shows times and sizes that differ in each run",
		"read -r":          "TestVolumesAreRestoredWithEachMethod",
		"name: drill":      "TestReadmeDatabaseIsBackedUpUnderLoad",
		"apply drill.yaml": "TestReadmeDatabaseIsBackedUpUnderLoad",
		"rm --force drill": "TestReadmeDatabaseIsBackedUpUnderLoad",
		"method: postgres": "TestDatabasesSurviveLossOfTheirHost",
		"mariadb-backup":   "TestBackupRecipesRestoreTheirRows",
		"restic dump":      "TestVolumesAreRestoredWithEachMethod",
	},
	"restore.md": {
		"backups history": "TestVolumesAreRestoredWithEachMethod, with the time of its own backup",
		"Type yes":        "shows times and sizes that differ in each run",
	},
	"postgres-upgrade.md": {
		"pg_dumpall":    "TestEachPostgresVersionIsRestored",
		"supnode apply": "TestEachPostgresVersionIsRestored",
		"backups run":   "TestEachPostgresVersionIsRestored",
	},
	"deployments.md": {
		"manage.py, migrate": "TestGuideMigratesDjango",
		"manage.py migrate":  "TestGuideMigratesDjango",
	},
	"observe-actors.md": {"type tracer": "TestOneTraceCrossesNodes"},
	"standby.md": {
		"name: shop":          "TestStandbyTakesOverFromLostPrimary",
		"pg_hba.conf":         "TestStandbyTakesOverFromLostPrimary",
		"- id: standby":       "TestStandbyTakesOverFromLostPrimary",
		"pg_stat_replication": "TestStandbyTakesOverFromLostPrimary",
		"nodes release":       "TestStandbyTakesOverFromLostPrimary",
		"pg_promote":          "TestStandbyTakesOverFromLostPrimary",
		"volumes rm":          "TestStandbyTakesOverFromLostPrimary",
		"pg_is_in_recovery":   "TestStandbyTakesOverFromLostPrimary",
	},
	"compose.md": {
		"docker compose stop": "TestComposeProjectOnThreeHosts",
		"apply --build":       "TestComposeProjectOnThreeHosts, with a second file for its sandbox",
	},
	"containers.md": {
		"name: shop":      "TestContainerExamples",
		"image: nginx":    "TestContainerExamples",
		"apt-get install": "TestHostsOverSSH",
		"containers:":     "TestHostsOverSSH",
	},
	"go-api.md": {"func main()": "TestGoGuideOpensWithTheCounter"},
	"https.md":  {"proxy_protocol: [": "needs a balancer; TestYAMLExamplesAreValid checks its keys, and package httpproxy tests the protocol"},
	"names.md":  {"name: shop": "TestContainerExamples"},
	"publish.md": {
		"renew()":    "TestFloatingAddress",
		"name: edge": "TestFloatingAddress",
	},
	"requests.md": {
		"$ supnode status": "TestFailingRouteIsInStatusAndTheAccessLog",
		"$ supnode logs":   "TestFailingRouteIsInStatusAndTheAccessLog",
		"sum by (route)":   "are queries for the reader's Prometheus",
	},
	"volumes.md": {"LAST USED": "shows times and sizes that differ in each run", "name: shop": "TestContainerExamples"},
}

// In a guide's script, `example 'TEXT'` prints the first block of the guide that contains TEXT.
var exampleCall = regexp.MustCompile(`\bexample '([^']+)'`)

// blockWith returns the index of the first block that contains text.
func blockWith(t *testing.T, blocks [][]string, text string) int {
	t.Helper()
	i := slices.IndexFunc(blocks, func(block []string) bool { return strings.Contains(block[2], text) })
	if i < 0 {
		t.Fatalf("no block contains %q", text)
	}
	return i
}

// withExamples replaces the calls of example in a script, and marks their blocks as covered.
func withExamples(t *testing.T, script string, blocks [][]string, covered map[int]bool) string {
	return exampleCall.ReplaceAllStringFunc(script, func(call string) string {
		i := blockWith(t, blocks, exampleCall.FindStringSubmatch(call)[1])
		covered[i] = true
		return fmt.Sprintf("printf %%s '%s'", strings.ReplaceAll(blocks[i][2], "'", `'\''`))
	})
}

// Every block of the README and the guides runs verbatim (runPage), is used by the script of the same
// name in testdata/guides, or is listed in otherExamples. The scripts supply the reader's programs.
func TestGuideExamples(t *testing.T) {
	t.Parallel()
	tests := testNames(t)
	pages, _ := filepath.Glob("../../docs/guides/*.md")
	for _, path := range append(pages, "../../README.md") {
		name := filepath.Base(path)
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			blocks, covered := codeBlock.FindAllStringSubmatch(read(t, path), -1), map[int]bool{}
			for text, reason := range otherExamples[name] {
				covered[blockWith(t, blocks, text)] = true
				if test := regexp.MustCompile(`Test\w+`).FindString(reason); test != "" && !slices.Contains(tests, test) {
					t.Errorf("there is no test %s", test)
				}
			}
			story, err := os.ReadFile("testdata/guides/" + strings.TrimSuffix(name, ".md") + ".sh")
			if err != nil && !errors.Is(err, os.ErrNotExist) {
				t.Fatal(err)
			}
			script := withExamples(t, string(story), blocks, covered)
			verbatim := name == "recipes.md" || slices.Contains(afterTutorial, name) || slices.Contains(verbatimPages, "guides/"+name)
			for i, block := range blocks {
				before, _, _ := strings.Cut(read(t, path), block[0])
				if !covered[i] && !(verbatim && (block[1] == "sh" || block[1] == "output" || savedAs.MatchString(before))) {
					t.Errorf("no test runs this example:\n%s", block[2])
				}
			}
			if script != "" {
				runGuideScript(t, script)
			}
		})
	}
}

func runGuideScript(t *testing.T, script string) {
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	out, err := shell(t, build(t), t.TempDir(), fmt.Sprintf("ROOT=%q\n%s%s", root, read(t, "testdata/guides.sh"), script))
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == 77 {
		t.Skip(out)
	}
	if err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
