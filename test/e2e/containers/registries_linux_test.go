//go:build integration

package containers

import (
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"strings"
	"testing"
)

// callRegistry sends a request for a manifest of shop/web, and returns the body of the answer.
func (s *sandbox) callRegistry(method, reference, index string) string {
	s.Helper()
	q, err := http.NewRequest(method, "http://"+registry+"/v2/shop/web/manifests/"+reference, strings.NewReader(index))
	s.Must(err)
	q.Header.Set("Content-Type", "application/vnd.oci.image.index.v1+json")
	q.Header.Set("Accept", "application/vnd.oci.image.manifest.v1+json")
	answer, err := http.DefaultClient.Do(q)
	s.Must(err)
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	if err != nil || answer.StatusCode >= 300 {
		s.Fatalf("%s %s: %s %s %v", method, reference, answer.Status, body, err)
	}
	return string(body)
}

// pushIndex gives shop/web:1 an index like that of BuildKit, and returns its digest. The arguments are the digests of
// the images for this platform and another one, and of the attestation.
func (s *sandbox) pushIndex(own, foreign, attestation string) string {
	s.Helper()
	entry := func(digest, system, architecture string) string {
		const format = `{"mediaType": "application/vnd.oci.image.manifest.v1+json", "digest": %q, "size": %d, ` +
			`"platform": {"os": %q, "architecture": %q}}`
		return fmt.Sprintf(format, digest, len(s.callRegistry("GET", digest, "")), system, architecture)
	}
	index := fmt.Sprintf(`{"schemaVersion": 2, "mediaType": "application/vnd.oci.image.index.v1+json", "manifests": [%s, %s, %s]}`,
		entry(own, "linux", runtime.GOARCH), entry(foreign, "linux", "s390x"), entry(attestation, "unknown", "unknown"))
	s.callRegistry("PUT", "1", index)
	return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(index)))
}

func TestRebuildOfAnAttestationRestartsNothing(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	own, a, b := s.Push("own", "shop/web:own", ""), s.Push("a", "shop/web:a", ""), s.Push("b", "shop/web:b", "")
	h := s.startHosts(1)
	s.Write("shop.yaml", s.Expand(`{name: shop, children: [{id: web, image: REGISTRY/shop/web:1, network: host, shutdown_timeout: 0s}]}`))
	apply := func(want string) (incarnation uint64, requests int) {
		t.Helper()
		before := strings.Count(s.Read("registry.log"), "GET /v2/shop/web/manifests/")
		h.Run("supnode apply --watch 0 shop.yaml")
		running, err := h.running("n1")
		s.Must(err)
		s.Contains(string(running[0].Args[0]), want)
		return running[0].Incarnation, strings.Count(s.Read("registry.log"), "GET /v2/shop/web/manifests/") - before
	}

	pinned := s.pushIndex(own, a, a)
	first, _ := apply(pinned)
	for _, attestation := range []string{b, own} {
		s.pushIndex(own, a, attestation)
		incarnation, requests := apply(pinned)
		if incarnation != first {
			t.Error("a new attestation restarted the container")
		}
		if requests > 3 { // the tag, its image, and the pinned index
			t.Errorf("the deploy fetched %d manifests, want at most 3", requests)
		}
	}

	pinned = s.pushIndex(own, b, a) // hosts of the other platform need the new image
	apply(pinned)

	rebuilt := s.pushIndex(own, b, b)
	s.callRegistry("DELETE", pinned, "") // a new host could no longer pull it
	apply(rebuilt)
}

func TestPullSecretOfDockerDesktopIsExplained(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.Push("v1", "shop/web:1", "")
	h := s.startHosts(1)
	s.Write("config.json", fmt.Sprintf(`{"auths": {%q: {}}, "credsStore": "desktop"}`, s.PrivateRegistry))
	h.Run("supnode secrets put login < config.json")
	const manifest = `{name: shop, children: [{id: web, image: "%s/shop/web:1", pull_secret: login}]}`
	s.Write("private.yaml", fmt.Sprintf(manifest, s.PrivateRegistry))
	h.Refuses("supnode apply private.yaml", "credsStore")
	s.Write("public.yaml", fmt.Sprintf(manifest, registry))
	s.Contains(h.Run("supnode apply --dry-run public.yaml 2>&1"), "credsStore")
}
