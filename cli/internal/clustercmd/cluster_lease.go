package clustercmd

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/api/reqctx"
	"github.com/supnode/supnode/supervisor"
)

// serversToRestart returns the servers whose election timeouts caused the refusal of a lease.
func serversToRestart(refusal error) (servers []supervisor.NodeName) {
	if p, ok := errors.AsType[*httpclient.Problem](refusal); ok && session.FailedWith(p, supervisor.CodeInvalidSpec) {
		for _, name := range slices.Sorted(maps.Keys(p.Reasons)) {
			servers = append(servers, supervisor.NodeName(name))
		}
	}
	return servers
}

// restartForLease restarts servers in place with the election timeout of the lease in settings. The
// current lease outlasts those elections too, so it is safe to stop at any point (D1).
func (c *command) restartForLease(ctx context.Context, servers []supervisor.NodeName, settings []byte) error {
	var next struct {
		TTL supervisor.Duration `json:"lease_ttl"`
	}
	if err := json.Unmarshal(settings, &next); err != nil {
		return err
	}
	nodes, err := session.Fetch(ctx, c.Session, (*api.Client).Nodes)
	if err != nil {
		return err
	}
	leader := slices.IndexFunc(servers, func(name supervisor.NodeName) bool {
		return slices.ContainsFunc(nodes, func(n supervisor.NodeInfo) bool { return n.Name == name && n.Role == "leader" })
	})
	if leader >= 0 {
		servers = slices.Concat(servers[leader+1:], servers[:leader+1])
	}
	for i, name := range servers {
		if _, err := c.restartNode(reqctx.WithNextLease(ctx, time.Duration(next.TTL)), name, nodes); err != nil {
			return err
		}
		if i == 0 && leader >= 0 && len(servers) > 1 {
			// The old leader's heartbeats are too far apart for a restarted server, which keeps calling
			// for an election. If the transfer fails, the leader's own restart ends that.
			_, _ = c.Do(ctx, httpclient.Request{Method: http.MethodPost, Path: []string{"v1", "raft", "transfer-leadership"},
				Query: url.Values{"to": {string(name)}}})
		}
	}
	return nil
}
