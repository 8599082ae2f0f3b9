package dev

import (
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/cli/internal/config"
	"github.com/supnode/supnode/internal/host/localpeer"
)

func TestEditedConfigIsNeverOverwritten(t *testing.T) {
	dir := t.TempDir()
	generate := func(basePort int) (string, error) {
		c := &cluster{Options: Options{Out: io.Discard}, members: members(1, basePort, dir)}
		err := c.writeConfig(c.members[0])
		text, _ := os.ReadFile(c.members[0].config)
		return string(text), err
	}
	if _, err := generate(7100); err != nil {
		t.Fatal(err)
	}
	text, err := generate(7200)
	if err != nil || !strings.Contains(text, ":7201") {
		t.Fatalf("an unedited file was not replaced: %v\n%s", err, text)
	}
	edited := text + "log: {level: debug}\n"
	if err := os.WriteFile(members(1, 0, dir)[0].config, []byte(edited), 0o600); err != nil {
		t.Fatal(err)
	}
	if text, err := generate(7200); err != nil || text != edited {
		t.Errorf("with the same flags: %v\n%s", err, text)
	}
	if text, err := generate(7300); err == nil || text != edited {
		t.Errorf("with other flags: %v\n%s", err, text)
	}
}

func TestConfigHasTagsAndContainers(t *testing.T) {
	if !runsCommands {
		t.Skip("commands require Linux")
	}
	o := Options{Containers: true, Tags: map[string]map[string]string{"n1": {"zone": "010"}}}
	c := &cluster{Options: o, members: members(1, 7100, t.TempDir())}
	if err := c.writeConfig(c.members[0]); err != nil {
		t.Fatal(err)
	}
	cfg, err := config.Load(c.members[0].config)
	if err != nil || cfg.Node.Tags["zone"] != "010" || len(cfg.Node.Exec.Containers.Images) == 0 {
		t.Errorf("loaded %+v, %v", cfg, err)
	}
}

func TestNodesAdmitTheUserOfSudo(t *testing.T) {
	t.Setenv("SUDO_UID", "4242")
	for _, entry := range new(cluster).nodeEnv() {
		name, value, _ := strings.Cut(entry, "=")
		t.Setenv(name, value)
	}
	if got := localpeer.Guests(); !slices.Equal(got, []uint32{4242}) {
		t.Errorf("a node's guests are %v, want [4242]", got)
	}
}
