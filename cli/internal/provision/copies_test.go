package provision

import (
	"os"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/expect"
)

func TestReplacementGetsCurrentSharedFiles(t *testing.T) {
	p, err := initIn(t.TempDir(), "n1=10.0.0.1", false)
	expect.NoError(t, err)
	for _, name := range []string{"ca.pem", tokensFile, secretsFile} {
		expect.NoError(t, os.WriteFile(p.path(name), []byte("current"), 0o600))
		uploads, err := p.Uploads(Change{Node: p.Added[0], Fresh: true, needsSecretsKey: true})
		expect.NoError(t, err)
		if string(uploads[name]) != "current" {
			t.Errorf("the host gets an outdated %s", name)
		}
	}
}

func TestPromotionWithoutSecretsKeyIsRefused(t *testing.T) {
	dir := t.TempDir()
	mustInit(t, dir, "n1=10.0.0.1 n2=10.0.0.2", false)
	p, err := Open(dir)
	expect.NoError(t, err)
	expect.NoError(t, os.Remove(p.path(secretsFile)))
	d, err := Decide(situation(t, 1, 1, "n2=10.0.0.2 --server"))
	expect.NoError(t, err)
	if err := p.Adopt(d); err == nil || !strings.Contains(err.Error(), "secrets.key is missing") {
		t.Errorf("got %v", err)
	}
}

func TestAgentDoesNotGetTheKeyOfAFormerServer(t *testing.T) {
	p, err := initIn(t.TempDir(), "n1=10.0.0.1", false)
	expect.NoError(t, err)
	uploads, err := p.Uploads(Change{Node: Node{Host: p.Added[0].Host}, Fresh: true})
	expect.NoError(t, err)
	if uploads[secretsFile] != nil {
		t.Error("the agent gets the secrets key")
	}
}
