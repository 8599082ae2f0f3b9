package admin

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"
	"github.com/supnode/supnode/admin/internal/param"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

func (a *api) clusterRoutes() {
	register(a, huma.Operation{
		Method: http.MethodGet, Path: "/v1/cluster", OperationID: "get-cluster", Responses: refuses(asking),
		Summary: "Get the cluster's ID, version and settings", Tags: []string{"cluster"},
	}, func(ctx context.Context, in *struct{ param.Reading }) (*read[sup.ClusterInfo], error) {
		ans, err := a.read(ctx, in.Reading, backend.Query{Kind: backend.QueryCluster})
		if err != nil {
			return nil, err
		}
		return answered(ans, *ans.Cluster), nil
	})
	register(a, huma.Operation{
		Method: http.MethodPatch, Path: "/v1/cluster", OperationID: "set-cluster", Responses: refuses(changing),
		Summary: "Change cluster settings", Tags: []string{"cluster"},
		Description: "Omitted settings are unchanged. Settings apply to all nodes and override their config files. A " +
			"lease_ttl too short for a running server's election timeout is rejected. The error's `reasons` then " +
			"names the servers: restart each with POST /v1/nodes/{node}/restart?lease_ttl=VALUE, and retry.",
		Metadata: map[string]any{needs: Admin},
	}, a.setCluster)
	register(a, huma.Operation{
		Method: http.MethodPost, Path: "/v1/cluster/upgrade", OperationID: "upgrade-cluster",
		Responses: refuses(changing), Summary: "Finalize a cluster upgrade", Tags: []string{"cluster"},
		Description: "Permanently raises the cluster version to the latest that this node supports. Nodes cannot be " +
			"downgraded afterwards. Fails with older_nodes if any server or live agent does not support that " +
			"version.",
		Metadata: map[string]any{needs: Admin},
	}, func(ctx context.Context, in *upgradeCluster) (*struct{ Body sup.ClusterInfo }, error) {
		done, err := a.node.Do(ctx, fsm.Command{
			Upgrade: &fsm.Upgrade{Version: format.Version, ExpandSecrets: in.ExpandSecrets},
		}, in.IdempotencyKey)
		if err != nil {
			return nil, err
		}
		info := sup.ClusterInfo{Version: format.Version, Latest: format.Version, Older: []sup.NodeReason{}}
		if now, ok := a.after(ctx, done, backend.Query{Kind: backend.QueryCluster}); ok {
			info = *now.Cluster
		}
		return &struct{ Body sup.ClusterInfo }{info}, nil
	})
}

type upgradeCluster struct {
	param.Writing
	// ExpandSecrets is needed by states of version 5 or earlier, and is in the HTTP reference.
	ExpandSecrets bool `query:"expand_secrets" doc:"From version 5 or earlier, accept that references to secrets in a stored env are no longer passed literally."`
}

type setCluster struct {
	param.Writing
	DryRun bool `query:"dry_run" doc:"Return the changes without applying them."`
	Body   settings
}

type settings struct {
	LeaseTTL          *sup.Duration `json:"lease_ttl,omitempty" doc:"How long a node runs its children without renewing its lease: 500ms to 1m."`
	HeartbeatInterval *sup.Duration `json:"heartbeat_interval,omitempty" doc:"How often nodes renew their leases: at least 10ms, and lease_ttl must exceed both 4 times this plus 300ms and 4.5 times this plus 150ms."`
	FastFailover      string        `json:"fast_failover,omitempty" enum:"loopback,refused,off" doc:"When a refused connection counts as proof that a node is dead."`
	EventHistory      *int64        `json:"event_history,omitempty" doc:"Size of the retained event history in bytes: at least 65536."`
	RetainedBytes     int64         `json:"retained_bytes,omitempty" minimum:"1" doc:"Size limit of old revisions and the data of stopped supervisors, in bytes. Lowering it evicts data immediately."`
}

type clusterSet struct {
	sup.ClusterInfo
	Changes []settingChange `json:"changes" doc:"The settings that changed, including derived ones."`
}

type settingChange struct {
	Name string `json:"name"`
	From string `json:"from"`
	To   string `json:"to"`
}

func (a *api) setCluster(ctx context.Context, in *setCluster) (*struct{ Body clusterSet }, error) {
	set, err := in.Body.command()
	if err != nil {
		return nil, err
	}
	after, err := a.node.Read(ctx, backend.Query{Kind: backend.QueryCluster, Set: set})
	if err != nil {
		return nil, err
	}
	before, err := a.node.Read(ctx, backend.Query{Kind: backend.QueryCluster})
	if err != nil {
		return nil, err
	}
	if !in.DryRun {
		if _, err := a.node.Do(ctx, fsm.Command{Set: set}, in.IdempotencyKey); err != nil {
			return nil, err
		}
	}
	return &struct{ Body clusterSet }{clusterSet{*after.Cluster, changedSettings(before.Cluster, after.Cluster)}}, nil
}

// command builds the Set command. Zero means unchanged there, so it is rejected here.
func (s settings) command() (*fsm.Set, error) {
	set := &fsm.Set{FastFailover: s.FastFailover, RetainedBytes: s.RetainedBytes}
	if s.EventHistory != nil {
		if set.EventHistory = *s.EventHistory; set.EventHistory <= 0 {
			return nil, invalidAt("event_history", "%d bytes is too small; the minimum is 64KiB", set.EventHistory)
		}
	}
	for _, d := range []struct {
		name string
		is   *sup.Duration
		into *int64
	}{{"lease_ttl", s.LeaseTTL, &set.LeaseTTL}, {"heartbeat_interval", s.HeartbeatInterval, &set.HeartbeatInterval}} {
		if d.is == nil {
			continue
		}
		if *d.into = int64(*d.is); *d.into <= 0 {
			return nil, invalidAt(d.name, "invalid value %s: expected a positive duration, such as 5s or 500ms", d.is)
		}
	}
	if *set == (fsm.Set{}) {
		return nil, invalidAt("body",
			"specify at least one of lease_ttl, heartbeat_interval, fast_failover, event_history and retained_bytes")
	}
	return set, nil
}

// changedSettings returns the settings that differ.
func changedSettings(before, after *sup.ClusterInfo) []settingChange {
	changes := []settingChange{}
	for _, c := range []settingChange{
		{"lease_ttl", before.LeaseTTL.String(), after.LeaseTTL.String()},
		{"heartbeat_interval", before.HeartbeatInterval.String(), after.HeartbeatInterval.String()},
		{"fast_failover", before.FastFailover, after.FastFailover},
		{"event_history", sup.Size(before.EventHistory).String(), sup.Size(after.EventHistory).String()},
		{"retained_bytes", sup.Size(before.RetainedBytes).String(), sup.Size(after.RetainedBytes).String()},
		{"node_lost_after", before.NodeLostAfter.String(), after.NodeLostAfter.String()},
	} {
		if c.From != c.To {
			changes = append(changes, c)
		}
	}
	return changes
}
