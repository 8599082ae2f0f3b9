//go:build integration

package main

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

// manifests returns the objects of kubernetes/jobs.yaml by their kind.
func manifests(t *testing.T) map[string]map[string]any {
	text, err := os.ReadFile("kubernetes/jobs.yaml")
	check(t, err)
	objects := map[string]map[string]any{}
	for document := range strings.SplitSeq(string(text), "\n---\n") {
		var object map[string]any
		check(t, yaml.Unmarshal([]byte(document), &object))
		objects[object["kind"].(string)] = object
	}
	return objects
}

// The namespace enforces the restricted profile, and warns about a template that violates it.
func TestAPIServerAcceptsTheManifests(t *testing.T) {
	machine.SkipUnlessRelease(t)
	create := startAPIServer(t)
	check(t, create("/api/v1/namespaces", map[string]any{"apiVersion": "v1", "kind": "Namespace", "metadata": map[string]any{
		"name":   "jobs",
		"labels": map[string]string{"pod-security.kubernetes.io/enforce": "restricted", "pod-security.kubernetes.io/warn": "restricted"},
	}}))
	objects := manifests(t)
	for kind, object := range objects {
		group := "/apis/"
		if object["apiVersion"] == "v1" {
			group = "/api/"
		}
		check(t, create(fmt.Sprint(group, object["apiVersion"], "/namespaces/jobs/", strings.ToLower(kind), "s"), object))
	}

	unrestricted := maps.Clone(objects["StatefulSet"])
	unrestricted["metadata"] = map[string]any{"name": "unrestricted"}
	delete(unrestricted["spec"].(map[string]any)["template"].(map[string]any)["spec"].(map[string]any), "securityContext")
	if err := create("/apis/apps/v1/namespaces/jobs/statefulsets", unrestricted); err == nil || !strings.Contains(err.Error(), "PodSecurity") {
		t.Errorf("a template without a security context gave: %v", err)
	}
}

// startAPIServer returns a function that creates an object. It fails on an unknown field, and on any warning.
func startAPIServer(t *testing.T) (create func(path string, object any) error) {
	const etcd, apiServer = "/opt/etcd/bin/etcd", "/opt/kubernetes-server/bin/kube-apiserver"
	machine.NeedFile(t, etcd)
	machine.NeedFile(t, apiServer)
	dir, addrs := t.TempDir(), machine.Addrs(3)
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	check(t, err)
	check(t, os.WriteFile(filepath.Join(dir, "key"), pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)}), 0o600))
	check(t, os.WriteFile(filepath.Join(dir, "tokens"), []byte("token,admin,admin,system:masters\n"), 0o600))
	start := func(program string, args ...string) {
		cmd := exec.CommandContext(t.Context(), program, args...)
		cmd.Dir = dir
		check(t, cmd.Start())
		t.Cleanup(func() { _ = cmd.Wait() }) // it is killed
	}
	_, port, _ := net.SplitHostPort(addrs[2])
	start(etcd, "--listen-client-urls=http://"+addrs[0], "--advertise-client-urls=http://"+addrs[0], "--listen-peer-urls=http://"+addrs[1])
	start(apiServer, "--etcd-servers=http://"+addrs[0], "--bind-address=127.0.0.1", "--secure-port="+port, "--cert-dir=.",
		"--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none", "--token-auth-file=tokens", "--service-cluster-ip-range=10.96.0.0/24",
		"--service-account-issuer=jobs", "--service-account-key-file=key", "--service-account-signing-key-file=key")

	client := &http.Client{Timeout: await.Timeout, Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	request := func(method, path string, object any) error {
		body, err := json.Marshal(object)
		check(t, err)
		req, err := http.NewRequest(method, "https://"+addrs[2]+path+"?fieldValidation=Strict", strings.NewReader(string(body)))
		check(t, err)
		req.Header = http.Header{"Authorization": {"Bearer token"}, "Content-Type": {"application/json"}}
		res, err := client.Do(req)
		if err != nil {
			return err
		}
		defer res.Body.Close()
		if answer, _ := io.ReadAll(res.Body); res.StatusCode >= 300 || res.Header.Get("Warning") != "" {
			return fmt.Errorf("%s: %s %s %s", path, res.Status, res.Header.Values("Warning"), answer)
		}
		return nil
	}
	await.Nil(t, "the API server is ready", func() error { return request(http.MethodGet, "/readyz", nil) })
	return func(path string, object any) error { return request(http.MethodPost, path, object) }
}
