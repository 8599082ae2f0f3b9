//go:build integration

package e2e

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/client"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
)

var (
	readPassword = actor.DefineCall[struct{}, string]("holder.read")
	failWithIt   = actor.DefineCall[bool, string]("holder.fail")
)

// fingerprint stands for a value in replies, which the idempotency table stores as they are.
func fingerprint(value string) string { return fmt.Sprintf("%.6x", sha256.Sum256([]byte(value))) }

// holder is an actor that identifies its secret on request.
func holder() actor.Behavior {
	b := actor.New("holder", func(*actor.Context, struct{}) (struct{}, error) { return struct{}{}, nil })
	actor.OnCall(b, readPassword, func(c *actor.Context, _, _ struct{}) (string, error) {
		value, _ := c.Secret("PASSWORD")
		return fingerprint(string(value)), nil
	})
	actor.OnCall(b, failWithIt, func(c *actor.Context, _ struct{}, panics bool) (string, error) {
		value, _ := c.Secret("PASSWORD")
		if panics {
			panic("rejected " + string(value))
		}
		return "", fmt.Errorf("rejected %s", value)
	})
	return b
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// writeKeys writes a key file with one key per seed.
func writeKeys(t *testing.T, path string, seeds ...string) {
	var text bytes.Buffer
	for _, seed := range seeds {
		key := sha256.Sum256([]byte(seed))
		fmt.Fprintln(&text, base64.StdEncoding.EncodeToString(key[:]))
	}
	if err := os.WriteFile(path, text.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
}

// wantNowhere fails if a file below dir contains one of the values.
func wantNowhere(t *testing.T, dir string, values ...string) {
	t.Helper()
	read := 0
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return nil // a running node removes files
		}
		data, _ := os.ReadFile(path)
		read += len(data)
		for _, value := range values {
			if bytes.Contains(data, []byte(value)) {
				t.Errorf("%s contains %q", path, value)
			}
		}
		return nil
	})
	if err != nil || read == 0 {
		t.Fatalf("read %d bytes in %s: %v", read, dir, err)
	}
}

// keyedCluster has a key file per node and runs a holder, app/h, with the secret db.
type keyedCluster struct {
	*supnodetest.Cluster
	t        *testing.T
	api      *client.Client
	keys     string // directory of the key files
	dataDirs []string
}

const firstValue, secondValue = "first-c0ffee-value", "second-decaf-value"

var holderSpec = sup.Spec{Name: "app", Children: []sup.ChildSpec{
	{ID: "h", Behavior: "holder", Secrets: map[string]string{"PASSWORD": "db"}},
	{ID: "plain", Behavior: "holder"},
}}

func startKeyed(t *testing.T, servers, agents int) *keyedCluster {
	c := &keyedCluster{t: t, keys: t.TempDir()}
	c.Cluster = supnodetest.Start(t, servers, supnodetest.Agents(agents), supnodetest.Behaviors(holder()), supnodetest.Config(func(cfg *node.Config) {
		cfg.Secrets.KeyFile, c.dataDirs = filepath.Join(c.keys, string(cfg.Name)), append(c.dataDirs, cfg.DataDir)
		c.setKeys(cfg.Name, "shared")
	}))
	c.api = c.Client()
	if _, err := c.api.ApplyManifest(t.Context(), holderSpec); !errors.As(err, new(*sup.SecretNotFoundError)) {
		t.Fatalf("apply without the secret: %v", err)
	}
	if info := must(c.api.PutSecret(t.Context(), "db", []byte(firstValue))); info.Key == "" {
		t.Fatalf("not encrypted: %+v", info)
	}
	must(c.api.ApplyManifest(t.Context(), holderSpec))
	c.wantPassword(firstValue)
	return c
}

func (c *keyedCluster) setKeys(name sup.NodeName, seeds ...string) {
	writeKeys(c.t, filepath.Join(c.keys, string(name)), seeds...)
}

func (c *keyedCluster) wantPassword(want string) {
	c.t.Helper()
	c.Wait("the holder has "+want, func() bool {
		got, _ := readPassword.Call(c.t.Context(), c.api.Ref("app", "h"), struct{}{})
		return got == fingerprint(want)
	})
}

func TestRotationAndEncryption(t *testing.T) {
	t.Parallel()
	c, ctx := startKeyed(t, 3, 1), t.Context()
	once := client.WithIdempotencyKey(ctx, "rotation")
	must(c.Client("a1").PutSecret(once, "db", []byte(secondValue)))
	if info := must(c.api.PutSecret(once, "db", []byte(secondValue))); info.Version != 2 {
		t.Errorf("a retry stored version %d", info.Version)
	}
	if _, err := c.api.PutSecret(once, "db", []byte("other")); !errors.As(err, new(*sup.IdempotencyKeyReusedError)) {
		t.Errorf("another value under the same key: %v", err)
	}
	if _, err := c.Node("a1").PutSecret(ctx, "db", nil); !errors.As(err, new(*sup.InvalidSpecError)) {
		t.Errorf("an empty value: %v", err)
	}
	c.wantPassword(firstValue)
	if r := must(c.api.RollingRestart(ctx, "app", sup.RestartOptions{Secret: "db"})); r.Done != 1 {
		t.Errorf("restarted %d children, want 1", r.Done)
	}
	c.wantPassword(secondValue)

	for _, panics := range []bool{false, true} {
		if _, err := failWithIt.Call(ctx, c.api.Ref("app", "h"), panics); err == nil || !strings.Contains(err.Error(), "rejected [redacted]") {
			t.Errorf("the call returned %v", err)
		}
	}
	c.Wait("the crash is reported without the secret", func() bool {
		exit := must(c.api.Child(ctx, sup.Key{Supervisor: "app", Child: "h"})).LastExit
		return exit != nil && strings.Contains(exit.Detail, "rejected [redacted]")
	})

	var backup bytes.Buffer
	must(must(c.Node(c.Leader()).Backup(ctx)).WriteTo(&backup))
	if bytes.Contains(backup.Bytes(), []byte(secondValue)) {
		t.Error("the backup contains the plain value")
	}
	for _, dir := range c.dataDirs {
		wantNowhere(t, dir, firstValue, secondValue)
	}
}

func TestRetiredKeyOpensNothing(t *testing.T) {
	t.Parallel()
	c, ctx := startKeyed(t, 3, 0), t.Context()
	before := must(c.api.PutSecret(ctx, "db", []byte(secondValue)))
	c.setKeys(c.Leader(), "new", "shared")
	if _, err := c.api.RekeySecret(ctx, "db"); err == nil || !strings.Contains(err.Error(), "same secrets.key_file") {
		t.Errorf("while only the leader has the new key: %v", err)
	}
	servers := []sup.NodeName{"n1", "n2", "n3"}
	for _, name := range servers {
		c.setKeys(name, "new", "shared")
	}
	after := must(c.api.RekeySecret(ctx, "db"))
	if after.Key == before.Key || after.PreviousKey != after.Key || after.Version != before.Version || after.Previous != before.Previous {
		t.Errorf("got %+v after %+v", after, before)
	}
	var backup bytes.Buffer
	must(must(c.Node(c.Leader()).Backup(ctx)).WriteTo(&backup))
	if bytes.Contains(backup.Bytes(), []byte(before.Key)) || !bytes.Contains(backup.Bytes(), []byte(after.Key)) {
		t.Error("the backup has a value under the old key, or none under the new one")
	}
	for _, name := range servers {
		c.setKeys(name, "new")
	}
	must(c.api.RollingRestart(ctx, "app", sup.RestartOptions{Secret: "db"}))
	c.wantPassword(secondValue)
	must(c.api.RevertSecret(ctx, "db"))
	must(c.api.RollingRestart(ctx, "app", sup.RestartOptions{Secret: "db"}))
	c.wantPassword(firstValue)
}

func TestLeaderWithoutTheKeyYields(t *testing.T) {
	t.Parallel()
	c := startKeyed(t, 3, 0)
	leader := c.Leader()
	c.setKeys(leader, "other")
	c.Wait("another server leads", func() bool { return c.Leader() != leader })
	if _, err := c.api.PutSecret(t.Context(), "db", []byte(secondValue)); !errors.As(err, new(*sup.ConflictError)) {
		t.Errorf("a put without a common key: %v", err)
	}
	must(c.api.RollingRestart(t.Context(), "app", sup.RestartOptions{Secret: "db"}))
	c.wantPassword(firstValue)
}

func TestLostKeyAffectsOnlyItsUsers(t *testing.T) {
	t.Parallel()
	c, ctx := startKeyed(t, 1, 0), t.Context()
	c.Kill("n1")
	c.setKeys("n1", "replacement")
	c.Join("n1")
	c.Wait("the other child runs again", func() bool {
		_, err := readPassword.Call(ctx, c.api.Ref("app", "plain"), struct{}{})
		return err == nil
	})
	if list := must(c.api.Secrets(ctx)); len(list) != 1 || !list[0].KeyMissing {
		t.Errorf("the list is %+v", list)
	}
	if problem := c.Node("n1").Status().Secrets; !strings.Contains(problem, "lacks the key") {
		t.Errorf("the status says %q", problem)
	}
	c.Wait("the child says why it waits", func() bool {
		h, _ := c.api.Child(ctx, sup.Key{Supervisor: "app", Child: "h"})
		return strings.Contains(h.PendingReason, "the key of a secret")
	})
	if _, err := c.api.ApplyManifest(ctx, holderSpec); err == nil || !strings.Contains(err.Error(), "lacks") {
		t.Errorf("an apply that needs the key: %v", err)
	}
	must(c.api.PutSecret(ctx, "db", []byte(secondValue)))
	c.wantPassword(secondValue)
}

func TestServerWithoutTheKeyIsNotPromoted(t *testing.T) {
	t.Parallel()
	c := startKeyed(t, 1, 1)
	c.Kill("a1")
	c.setKeys("a1", "other")
	c.Join("a1")
	added := make(chan error, 1)
	go func() {
		_, err := c.Node("n1").AddServer(t.Context(), "a1")
		added <- err
	}()
	joiner := func() (info sup.ServerInfo) {
		if peers := c.Node("n1").Status().Peers; len(peers) == 2 {
			info = peers[1]
		}
		return info
	}
	c.Wait("the promotion waits for the key", func() bool { return strings.Contains(joiner().Why, "lacks the key") })
	c.setKeys("a1", "other", "shared")
	c.Wait("a1 votes", func() bool { return joiner().Role == "follower" })
	if err := <-added; err != nil {
		t.Error(err)
	}
}

func TestGeneratedSecretIsEncryptedAndReused(t *testing.T) {
	t.Parallel()
	c := startKeyed(t, 3, 0)
	generate := func(owner sup.Name, value string, dryRun bool) string {
		put := &fsm.PutSecret{Owner: owner, Value: []byte(value), DryRun: dryRun}
		return must(backend.Of(c.Node("n2")).Do(t.Context(), fsm.Command{PutSecret: put}, "")).Secret
	}
	pending := generate("app", secondValue, true)
	name := generate("app", secondValue, false)
	if pending != "app.0" || name == pending || generate("app", secondValue, false) != name || generate("app", secondValue, true) != name {
		t.Fatalf("the dry run named %s and the put %s, which must then be reused", pending, name)
	}
	if generate("app", "another", false) == name || generate("other", secondValue, true) != "other.0" {
		t.Error("another value or supervisor got the same secret")
	}
	must(c.api.ApplyManifest(t.Context(), sup.Spec{Name: "app", Children: []sup.ChildSpec{
		{ID: "h", Behavior: "holder", Secrets: map[string]string{"PASSWORD": name}},
	}}))
	c.wantPassword(secondValue)
	for _, dir := range c.dataDirs {
		wantNowhere(t, dir, secondValue)
	}
}
