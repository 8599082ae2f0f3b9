package docs

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// localParts run as they are written, on one machine.
var localParts = []part{
	{page: "start/getting-started.md", to: "Start a single node", actions: "getting-started"},
	{page: "guides/restarts.md", actions: "restarts"},
	{page: "guides/exec.md", from: "Deliver configuration files", to: "Deploy Go, Python, Node.js or nginx"},
	{page: "guides/schedules.md", actions: "schedules"},
	{page: "guides/secrets.md"},
	{page: "guides/deployments.md", actions: "deployments"},
	{page: "reference/cli.md", from: "Call the HTTP API"},
}

// These parts run as they are written too, but need more programs or hosts.
var (
	tutorial    = part{page: "start/tutorial.md", actions: "tutorial"}
	recipes     = part{page: "guides/exec.md", from: "Deploy Go, Python, Node.js or nginx"}
	fromCI      = part{page: "guides/ci.md", to: "Run staging beside production", actions: "ci"}
	password    = part{page: "guides/https.md", from: "Put Caddy in front of an app", to: "Show a maintenance page", actions: "password"}
	removal     = part{page: "operating/hosts.md", from: "Remove an app", actions: "remove"}
	growth      = part{page: "operating/hosts.md", from: "Add hosts", to: "Change the address of a host", actions: "growth"}
	outage      = part{page: "operating/outages.md", from: "Try an outage", to: "Shut down the whole cluster", actions: "outage"}
	quorumLoss  = part{page: "operating/recovery.md", from: "Recover from quorum loss", to: "Rebuild a cluster from its backups", actions: "quorum-loss"}
	freeSpace   = part{page: "operating/recovery.md", from: "Free disk space", actions: "free-space"}
	networks    = part{page: "operating/sizing.md", from: "IPv6, VPNs and NAT"}
	renewal     = part{page: "operating/certificates.md", actions: "certificates"}
	verbatimAll = append([]part{tutorial, recipes, fromCI, password, removal, growth, outage, quorumLoss, freeSpace, networks, renewal}, localParts...)
)

// scriptParts says where the examples of a script in testdata/guides begin, unless that is the top of
// the guide with its name.
var scriptParts = map[string]part{
	"bundles":          {page: "guides/exec.md", from: "Deliver a program"},
	"cdn":              {page: "guides/https.md", from: "Run behind Cloudflare or another CDN"},
	"forward":          {page: "guides/console.md", from: "Forward a port to your machine"},
	"log-shipping":     {page: "guides/logs.md", from: "Ship logs to a collector"},
	"maintenance-page": {page: "guides/https.md", from: "Show a maintenance page"},
	"protection":       {page: "guides/https.md", from: "Add a password or other middleware"},
	"wildcard":         {page: "guides/https.md", from: "Renew a wildcard certificate with lego"},
	"publish":          {page: "guides/names.md", from: "Publish a port"},
	"staging":          {page: "guides/ci.md", from: "Run staging beside production"},
	"trees":            {page: "guides/placement.md", from: "Restart related children together"},
	"troubleshooting":  {page: "operating/troubleshooting.md"},
}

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
		"name: counters":           "TestReadmeActors",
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
	"ci.md": {"runs-on:": "needs GitHub; TestYAMLExamplesAreValid checks its supnode command"},
	"deployments.md": {
		"manage.py, migrate": "TestGuideMigratesDjango",
		"manage.py migrate":  "TestGuideMigratesDjango",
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
	"https.md": {"proxy_protocol: [": "needs a balancer; TestYAMLExamplesAreValid checks its keys, and package httpproxy tests the protocol"},
	"workers.md": {
		"bin/sidekiq": "TestGuideWorkersLoseNoJob",
		"bin/celery":  "TestGuideWorkersLoseNoJob",
		"--watch":     "TestGuideWorkersLoseNoJob",
		"nodes drain": "TestGuideWorkersLoseNoJob",
		"is drained":  "TestOperations",
	},
	"volumes.md": {"LAST USED": "shows times and sizes that differ in each run", "name: shop": "TestContainerExamples"},
	"postgres.md": {
		"pg_restore":          "TestLoadReplacesTablesOfNewerApp",
		"name: shop":          "TestStandbyTakesOverFromLostPrimary",
		"pg_hba.conf":         "TestStandbyTakesOverFromLostPrimary",
		"- id: standby":       "TestStandbyTakesOverFromLostPrimary",
		"pg_stat_replication": "TestStandbyTakesOverFromLostPrimary",
		"nodes release":       "TestStandbyTakesOverFromLostPrimary",
		"n1 released":         "TestStandbyTakesOverFromLostPrimary",
		"pg_promote":          "TestStandbyTakesOverFromLostPrimary",
		"volumes rm":          "TestStandbyTakesOverFromLostPrimary",
		"pg_is_in_recovery":   "TestStandbyTakesOverFromLostPrimary",
		"pg_dumpall":          "TestEachPostgresVersionIsRestored",
		"apply --new-volumes": "TestEachPostgresVersionIsRestored",
		"backups run":         "TestEachPostgresVersionIsRestored",
	},
	"replicated.md": {
		"name: store":    "TestReplicatedServiceKeepsItsMajority",
		"supnode apply":  "TestReplicatedServiceKeepsItsMajority",
		"store is ready": "TestReplicatedServiceKeepsItsMajority",
		"auth enable":    "TestReplicatedServiceKeepsItsMajority",
		"member remove":  "TestReplicatedServiceKeepsItsMajority",
		"member add":     "TestReplicatedServiceKeepsItsMajority",
	},
	"names.md": {
		"name: shop":       "TestContainerExamples",
		"ip_nonlocal_bind": "TestAppsShareADatabaseAtTheBridge",
		"allow:":           "TestAppsShareADatabaseAtTheBridge",
		"name: shared":     "TestAppsShareADatabaseAtTheBridge",
		"renew()":          "TestFloatingAddress",
		"name: edge":       "TestFloatingAddress",
		"shop-containers":  "TestPrometheusReachesEachPrivateReplica",
	},
	"logs.md": {
		"$ supnode status": "TestFailingRouteIsInStatusAndTheAccessLog",
		"$ supnode logs":   "TestFailingRouteIsInStatusAndTheAccessLog",
		"sum by (route)":   "are queries for the reader's Prometheus",
	},
	"go-api.md": {
		"func main()":      "TestGoGuideOpensWithTheCounter",
		"WARN Ensure":      "TestEnsureWarnsOnceOfIgnoredOptions",
		"OnCall(account":   "TestGuideRetriesAfterAnUnknownOutcome",
		"payUntilAnswered": "TestGuideRetriesAfterAnUnknownOutcome",
		"OnCast(gateway":   "TestGuideReachesTheProcessThatHoldsASocket",
		"PerNode":          "TestGuideReachesTheProcessThatHoldsASocket",
		"type tracer":      "TestOneTraceCrossesNodes",
		"node.Adopt":       "TestLocalNodeOpensCopyWithoutAdoptingIt",
	},
	"functions.md": {
		"UntilKilled":     "TestFunctionsGuideQuotesItsExample",
		"monitored :=":    "TestFunctionsGuideQuotesItsExample",
		"ScheduledAt":     "TestFunctionsGuideQuotesItsExample",
		"Rebalance":       "TestFunctionsGuideQuotesItsExample",
		"VirtualTime":     "TestFunctionsGuideQuotesItsExample",
		"var slots":       "the goal goroutines of the benchmark measures this bound",
		"SetLeaseTTL":     "TestGuideRaisesTheLeaseOfALocalNode",
		"docker build":    "needs a registry; TestStatefulSet builds the same program",
		"tls init":        "TestStatefulSet",
		"kubectl apply":   "TestAPIServerAcceptsTheManifests",
		"/jobs ps":        "TestStatefulSet",
		"/jobs deploy":    "TestStatefulSet",
		"nodes rebalance": "TestStatefulSet",
		"servers replace": "TestStatefulSet",
	},
}

// In a guide's script, `example 'TEXT'` prints the first block of its part that contains TEXT.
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
func withExamples(t *testing.T, script string, blocks [][]string, covered map[string]bool) string {
	quoted := func(i int) string {
		covered[blocks[i][2]] = true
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

// guideScripts returns the scripts in testdata/guides with their examples, by name. It marks the blocks
// that they use as covered.
func guideScripts(t *testing.T, covered map[string]bool) map[string]string {
	paths, err := filepath.Glob("testdata/guides/*.sh")
	if len(paths) == 0 {
		t.Fatalf("found no scripts: %v", err)
	}
	scripts := map[string]string{}
	for _, path := range paths {
		name := strings.TrimSuffix(filepath.Base(path), ".sh")
		p := cmp.Or(scriptParts[name], part{page: "guides/" + name + ".md"})
		scripts[name] = withExamples(t, read(t, path), codeBlock.FindAllStringSubmatch(p.text(t), -1), covered)
	}
	return scripts
}

// Every block of the README and the guides runs verbatim, is used by a script, or is listed in otherExamples.
func TestEveryGuideExampleHasATest(t *testing.T) {
	tests, covered := testNames(t), map[string]bool{}
	guideScripts(t, covered)
	for _, p := range verbatimAll {
		text := p.text(t)
		for _, block := range codeBlock.FindAllStringSubmatch(text, -1) {
			if before, _, _ := strings.Cut(text, block[0]); block[1] == "sh" || block[1] == "output" || savedAs.MatchString(before) {
				covered[block[2]] = true
			}
		}
	}
	guides, _ := filepath.Glob("../../docs/guides/*.md")
	for _, path := range append(guides, "../../README.md", "../../docs/operating/troubleshooting.md") {
		t.Run(filepath.Base(path), func(t *testing.T) {
			blocks := codeBlock.FindAllStringSubmatch(read(t, path), -1)
			for text, reason := range otherExamples[filepath.Base(path)] {
				covered[blocks[blockWith(t, blocks, text)][2]] = true
				if test := regexp.MustCompile(`Test\w+`).FindString(reason); test != "" && !slices.Contains(tests, test) {
					t.Errorf("there is no test %s", test)
				}
			}
			for _, block := range blocks {
				if !covered[block[2]] {
					t.Errorf("no test runs this example:\n%s", block[2])
				}
			}
		})
	}
}
