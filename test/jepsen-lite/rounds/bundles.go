package rounds

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/nemesis"
)

// deploy uploads a new bundle and returns the spec of a child that runs from it. If the upload
// fails, or the round may lose acknowledged writes, the child runs without a bundle.
func (s *Stage) deploy(ctx context.Context, id string, f nemesis.Fault) map[string]any {
	spec := s.Spec(id, fmt.Sprint("-launcher=", !f.Unfenced))
	if !s.Cluster.Uploads || f.Held != 0 {
		return spec
	}
	ctx, cancel := context.WithTimeout(ctx, s.Timing.TTL/2) // the start should also meet the fault
	defer cancel()
	var archive bytes.Buffer
	var stored sup.BundleInfo
	w, script := tar.NewWriter(&archive), fmt.Appendf(nil, "#!/bin/sh\n# %s\nexec '%s' \"$@\"\n", id, s.Child)
	_ = w.WriteHeader(&tar.Header{Name: "run", Mode: 0o755, Size: int64(len(script))}) // Close reports errors
	_, _ = w.Write(script)
	err := w.Close()
	if err == nil {
		_, err = s.Client.Do(ctx, http.MethodPost, "/v1/bundles", nil, archive.Bytes(), &stored, "")
	}
	if err != nil {
		s.Log("   upload for %s: %v", id, err)
		return spec
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.bundles = append(s.bundles, stored.Digest)
	command := spec["args"].([]any)[0].(map[string]any)
	command["bundle"], command["command"] = stored.Digest, "./run"
	return spec
}

// checkBundles waits until every server has the bundles that were acknowledged in this round, and
// all others that are listed.
func (s *Stage) checkBundles(ctx context.Context) error {
	s.mu.Lock()
	acknowledged := s.bundles
	s.bundles = nil
	s.mu.Unlock()
	if !s.Cluster.Uploads {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute) // nothing is timed
	defer cancel()
	return cluster.Until(ctx, "every server to have every bundle", func(ctx context.Context) error {
		var list struct {
			Bundles []sup.BundleInfo
			Servers []sup.ServerInfo
		}
		_, err1 := s.Client.Do(ctx, http.MethodGet, "/v1/bundles", nil, nil, &list, "")
		_, err2 := s.Client.Do(ctx, http.MethodGet, "/v1/servers", nil, nil, &list, "")
		if err := errors.Join(err1, err2); err != nil {
			return err
		}
		for _, d := range acknowledged {
			if !slices.ContainsFunc(list.Bundles, func(b sup.BundleInfo) bool { return b.Digest == d }) {
				return fmt.Errorf("bundle %s was acknowledged, but is not listed", d)
			}
		}
		for _, b := range list.Bundles {
			if len(b.Servers) < len(list.Servers) {
				return fmt.Errorf("only %v have bundle %s", b.Servers, b.Digest)
			}
		}
		return nil
	})
}
