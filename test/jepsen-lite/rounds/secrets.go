package rounds

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"time"
)

// rotation is the state of the secret that the client rotates.
type rotation struct {
	starts int // the number of the last start, which is also the value
	lost   int // puts with an unknown outcome
}

// rotate puts a new value before every other start, and makes the child check that its secret is at
// least as new. Rounds that may lose acknowledged writes do not rotate.
func (s *Stage) rotate(ctx context.Context, spec map[string]any, held time.Duration) map[string]any {
	r := &s.rotation
	if r.starts++; !s.Cluster.Secrets || held != 0 || r.starts%2 == 0 {
		return spec
	}
	ctx, cancel := context.WithTimeout(ctx, s.Timing.TTL)
	defer cancel()
	name, value := fmt.Sprint("rotated-", r.lost), fmt.Sprint(r.starts)
	if _, err := s.Client.Do(ctx, http.MethodPut, "/v1/secrets/"+name, nil, []byte(value), nil, ""); err != nil {
		s.Log("   put of secret %s: %v", name, err)
		r.lost++ // it could still overwrite a later value, so use another name
		return spec
	}
	command := spec["args"].([]any)[0].(map[string]any)
	command["args"] = append(command["args"].([]string), "-min-secret", value, "-stale-file", s.staleSecretFile())
	spec["secrets"] = map[string]string{"SECRET": name}
	return spec
}

func (s *Stage) staleSecretFile() string { return filepath.Join(s.Dir, "stale-secret") }

// checkSecrets fails if a child has started without the acknowledged value of its secret.
func (s *Stage) checkSecrets() error {
	if report, err := os.ReadFile(s.staleSecretFile()); err == nil {
		return fmt.Errorf("a child started with a stale secret: %s", report)
	}
	return nil
}
