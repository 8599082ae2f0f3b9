package docs

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// verbatimPages run as they are written, with the actions in testdata/pages.
var verbatimPages = []string{"start/getting-started.md", "guides/files.md", "guides/schedules.md", "guides/secrets.md", "guides/deployments.md",
	"guides/http-api.md", "guides/restarts.md"}

// afterTutorial lists the guides that continue with the tutorial's cluster.
var afterTutorial = []string{"ci.md", "remove.md"}

// otherExamples lists the blocks that neither run verbatim nor are used by their guide's script. It
// identifies each by a part of its text, and gives the test that runs it or the reason that none can.
var otherExamples = map[string]map[string]string{
	"README.md": {
		"go run ./cmd/supnode dev": "the tests of cli/internal/dev run the first command, and CI the others",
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
		"backups history":  "TestVolumesAreRestoredWithEachMethod, with the time of its own backup",
		"Type yes":         "shows times and sizes that differ in each run",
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
	"names.md": {
		"name: shop":       "TestContainerExamples",
		"ip_nonlocal_bind": "TestAppsShareADatabaseAtTheBridge",
		"allow:":           "TestAppsShareADatabaseAtTheBridge",
		"name: shared":     "TestAppsShareADatabaseAtTheBridge",
	},
	"standby.md": {
		"name: shop":          "TestStandbyTakesOverFromLostPrimary",
		"pg_hba.conf":         "TestStandbyTakesOverFromLostPrimary",
		"- id: standby":       "TestStandbyTakesOverFromLostPrimary",
		"pg_stat_replication": "TestStandbyTakesOverFromLostPrimary",
		"nodes release":       "TestStandbyTakesOverFromLostPrimary",
		"n1 released":         "TestStandbyTakesOverFromLostPrimary",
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
		"supnode apply":   "TestContainerExamples",
		"shop: applied":   "TestContainerExamples",
		"image: nginx":    "TestContainerExamples",
		"apt-get install": "TestHostsOverSSH",
		"containers:":     "TestHostsOverSSH",
	},
	"functions.md": {
		"UntilKilled":  "TestFunctionsGuideQuotesItsExample",
		"monitored :=": "TestFunctionsGuideQuotesItsExample",
		"ScheduledAt":  "TestFunctionsGuideQuotesItsExample",
		"Rebalance":    "TestFunctionsGuideQuotesItsExample",
		"VirtualTime":  "TestFunctionsGuideQuotesItsExample",
	},
	"go-api.md": {"func main()": "TestGoGuideOpensWithTheCounter", "WARN Ensure": "TestEnsureWarnsOnceOfIgnoredOptions",
		"var slots": "the goal goroutines of the benchmark measures this bound", "SetLeaseTTL": "TestGuideRaisesTheLeaseOfALocalNode",
		"OnCall(account": "TestGuideRetriesAfterAnUnknownOutcome", "payUntilAnswered": "TestGuideRetriesAfterAnUnknownOutcome",
		"OnCast(gateway": "TestGuideReachesTheProcessThatHoldsASocket", "PerNode": "TestGuideReachesTheProcessThatHoldsASocket"},
	"kubernetes.md": {
		"docker build":    "needs a registry; TestStatefulSet builds the same program",
		"tls init":        "TestStatefulSet",
		"kubectl apply":   "TestAPIServerAcceptsTheManifests",
		"/jobs ps":        "TestStatefulSet",
		"/jobs deploy":    "TestStatefulSet",
		"nodes rebalance": "TestStatefulSet",
		"servers replace": "TestStatefulSet",
	},
	"local-node.md": {
		"node.Adopt": "TestLocalNodeOpensCopyWithoutAdoptingIt",
	},
	"https.md": {"proxy_protocol: [": "needs a balancer; TestYAMLExamplesAreValid checks its keys, and package httpproxy tests the protocol"},
	"publish.md": {
		"renew()":         "TestFloatingAddress",
		"name: edge":      "TestFloatingAddress",
		"shop-containers": "TestPrometheusReachesEachPrivateReplica",
	},
	"requests.md": {
		"$ supnode status": "TestFailingRouteIsInStatusAndTheAccessLog",
		"$ supnode logs":   "TestFailingRouteIsInStatusAndTheAccessLog",
		"sum by (route)":   "are queries for the reader's Prometheus",
	},
	"workers.md": {
		"bin/sidekiq": "TestGuideWorkersLoseNoJob",
		"bin/celery":  "TestGuideWorkersLoseNoJob",
		"--watch":     "TestGuideWorkersLoseNoJob",
		"nodes drain": "TestGuideWorkersLoseNoJob",
		"is drained":  "TestOperations",
	},
	"volumes.md": {"LAST USED": "shows times and sizes that differ in each run", "name: shop": "TestContainerExamples"},
}

// In a guide's script, `example 'TEXT'` prints the first block of the guide that contains TEXT.
var exampleCall = regexp.MustCompile(`\bexample '([^']+)'`)

// `shows 'TEXT'` runs that block, and compares what it prints with the output block that follows it.
var showsCall = regexp.MustCompile(`\bshows '([^']+)'`)

// blockWith returns the index of the first block that contains text.
func blockWith(t *testing.T, blocks [][]string, text string) int {
	t.Helper()
	i := slices.IndexFunc(blocks, func(block []string) bool { return strings.Contains(block[2], text) })
	if i < 0 {
		t.Fatalf("no block contains %q", text)
	}
	return i
}

// withExamples replaces the calls of example and shows in a script, and marks their blocks as covered.
func withExamples(t *testing.T, script string, blocks [][]string, covered map[int]bool) string {
	quoted := func(i int) string {
		covered[i] = true
		return "'" + strings.ReplaceAll(blocks[i][2], "'", `'\''`) + "'"
	}
	script = exampleCall.ReplaceAllStringFunc(script, func(call string) string {
		return "printf %s " + quoted(blockWith(t, blocks, exampleCall.FindStringSubmatch(call)[1]))
	})
	return showsCall.ReplaceAllStringFunc(script, func(call string) string {
		i := blockWith(t, blocks, showsCall.FindStringSubmatch(call)[1])
		if i+1 == len(blocks) || blocks[i+1][1] != "output" {
			t.Fatalf("%s: no output follows the block", call)
		}
		return fmt.Sprintf("eval %s 2>&1 | fits %s", quoted(i), quoted(i+1))
	})
}

// guidePaths returns the paths of the guides, the README and the troubleshooting page.
func guidePaths(t *testing.T) []string {
	pages, err := filepath.Glob("../../docs/guides/*.md")
	if len(pages) == 0 {
		t.Fatalf("found no guides: %v", err)
	}
	return append(pages, "../../README.md", "../../docs/operating/troubleshooting.md")
}

// guideScript returns the script in testdata/guides that has the name of a page, or "", and the blocks
// of the page that it uses.
func guideScript(t *testing.T, path string, blocks [][]string) (script string, covered map[int]bool) {
	story, err := os.ReadFile("testdata/guides/" + strings.TrimSuffix(filepath.Base(path), ".md") + ".sh")
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		t.Fatal(err)
	}
	covered = map[int]bool{}
	return withExamples(t, string(story), blocks, covered), covered
}

// Every block of the README and the guides runs verbatim (runPage), is used by the page's script, or is
// listed in otherExamples.
func TestEveryGuideExampleHasATest(t *testing.T) {
	tests := testNames(t)
	for _, path := range guidePaths(t) {
		name := filepath.Base(path)
		t.Run(name, func(t *testing.T) {
			page := read(t, path)
			blocks := codeBlock.FindAllStringSubmatch(page, -1)
			_, covered := guideScript(t, path, blocks)
			for text, reason := range otherExamples[name] {
				covered[blockWith(t, blocks, text)] = true
				if test := regexp.MustCompile(`Test\w+`).FindString(reason); test != "" && !slices.Contains(tests, test) {
					t.Errorf("there is no test %s", test)
				}
			}
			verbatim := name == "recipes.md" || name == "one-host.md" || slices.Contains(afterTutorial, name) || slices.Contains(verbatimPages, "guides/"+name)
			for i, block := range blocks {
				before, _, _ := strings.Cut(page, block[0])
				if !covered[i] && !(verbatim && (block[1] == "sh" || block[1] == "output" || savedAs.MatchString(before))) {
					t.Errorf("no test runs this example:\n%s", block[2])
				}
			}
		})
	}
}
