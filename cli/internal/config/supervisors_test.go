package config

import (
	"errors"
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/internal/manifest/yamlfile"
)

func parseWithManifest(t *testing.T, manifest string) (*Config, error) {
	const node = "node: {name: n1, data_dir: data}\ncluster: {servers: [{name: n1, addr: '127.0.0.1:7101'}]}\n"
	return parse("n1.yaml", []byte(node+"supervisors: ["+manifest+"]\n"), t.TempDir())
}

func TestManifestsGetTheErrorsOfAnApply(t *testing.T) {
	for _, fields := range []string{
		"replicas: 2", "restart: always", "count: '3'", "limits: {cpu: 1}", "publish: ['80:8080']", "after: db, restrat: 1", "shutdown_timeout: 30",
	} {
		manifest := "{name: a, children: [{id: w, command: /w, " + fields + "}]}"
		file, err := yamlfile.Parse("a.yaml", []byte(manifest))
		if err != nil {
			t.Fatal(err)
		}
		_, want := backend.ParseManifest(file.JSON())
		_, err = parseWithManifest(t, manifest)
		got, _ := errors.AsType[yamlfile.Errors](err)
		if len(got) != len(want) || len(want) == 0 {
			t.Fatalf("%s: got %v, want %v", fields, err, want)
		}
		for _, e := range want {
			if !strings.Contains(got.Error(), e.Message) {
				t.Errorf("%s: got %v, want %v", fields, got, e)
			}
		}
	}
}

func TestManifestsOfEarlierReleasesStillLoad(t *testing.T) {
	c, err := parseWithManifest(t, "{name: a, children: [{id: w, command: /w, shutdown_timeout: 0}]}")
	if err != nil {
		t.Fatal(err)
	}
	if d := c.Node.Manifests[0].Children[0].ShutdownTimeout; d == nil || *d != 0 || !strings.Contains(strings.Join(c.Warnings, " "), "shutdown_timeout") {
		t.Errorf("timeout %v, warnings %q", d, c.Warnings)
	}
}
