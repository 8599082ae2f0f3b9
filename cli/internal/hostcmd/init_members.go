package hostcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/supnode/supnode/cli/internal/contexts"
	"github.com/supnode/supnode/cli/internal/eventline"
	"github.com/supnode/supnode/cli/internal/provision"
	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/internal/poll"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// joinTimeout limits each wait for nodes to join, to restart or to become servers.
	joinTimeout = 2 * time.Minute
	// leaderTimeout limits the wait for a leader at one address.
	leaderTimeout = 15 * time.Second
	// retryTimeout bridges the restart of the node that answers.
	retryTimeout = 5 * time.Second
)

type members = map[sup.NodeName]provision.Member

// runningCluster reads and changes the members of a cluster for init.
type runningCluster struct {
	client   *api.Client
	context  string
	progress io.Writer
}

// connect uses the credentials of the saved context or, on a machine that has none yet, those of the directory.
func (s *setup) connect(urls []string) (*runningCluster, error) {
	f, err := contexts.Load()
	if err != nil {
		return nil, err
	}
	saved, known := f.Contexts[s.context]
	if !known {
		saved.CA = s.plan.CA()
		saved.Token, _ = s.plan.Token() // refusedToken explains a missing one
	}
	trust, err := saved.TLS()
	if err != nil {
		return nil, err
	}
	config := api.Config{Token: saved.Token, TLS: trust, LeaderTimeout: leaderTimeout, RetryFor: retryTimeout}
	for _, u := range urls {
		if !slices.Contains(config.Addrs, u) {
			config.Addrs = append(config.Addrs, u)
		}
	}
	client, err := api.New(config)
	return &runningCluster{client, s.context, s.Err}, err
}

// refusedToken returns an error with the remedy if err means that the token does not suffice, and otherwise nil.
func (c *runningCluster) refusedToken(err error) error {
	if !session.FailedWith(err, sup.CodeUnauthorized, sup.CodeForbidden) {
		return nil
	}
	return fmt.Errorf("the cluster refuses the saved token; save an admin token with \"supnode context add %s --replace\"", c.context)
}

func isUp(n sup.NodeInfo) bool { return n.Status == "up" || n.Status == "draining" }

func (c *runningCluster) members(ctx context.Context) (members, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*leaderTimeout)
	defer cancel()
	nodes, err := c.client.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	all := members{}
	for _, n := range nodes {
		m := provision.Member{Addr: n.Addr, Up: isUp(n)}
		if !m.Up {
			details, err := c.client.Node(ctx, n.Name)
			if err != nil {
				return nil, err
			}
			m.Unreleased, m.Volumes = details.ChildCount+len(details.Orphans) > 0, details.Volumes
		}
		all[n.Name] = m
	}
	var list struct{ Servers []sup.ServerInfo }
	if err := httpclient.Of(c.client).Get(ctx, &list, nil, "v1", "servers"); err != nil {
		return nil, err
	}
	for _, s := range list.Servers {
		m := all[s.Name]
		m.Joining = m.Server || s.Role == "joining" // a server is listed twice while it is replaced
		m.Server, m.Addr = true, cmp.Or(m.Addr, s.Addr)
		all[s.Name] = m
	}
	return all, nil
}

// inspect adds what the cluster knows to a situation. After an error, it has added nothing.
func (c *runningCluster) inspect(ctx context.Context, situation *provision.Situation) error {
	all, err := c.members(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 2*leaderTimeout)
	defer cancel()
	var info sup.ClusterInfo
	if err := httpclient.Of(c.client).Get(ctx, &info, nil, "v1", "cluster"); err != nil {
		return err
	}
	situation.Members, situation.Revoked, situation.EventHistory = all, info.Revoked, info.EventHistory
	secrets, _ := c.client.Secrets(ctx) // without them, no key is replaced
	for _, s := range secrets {
		if s.Key != "" {
			situation.SecretsKeysInUse = append(situation.SecretsKeysInUse, s.Key)
		}
	}
	for name := range all {
		if !slices.ContainsFunc(situation.Hosts, func(h provision.Inspected) bool { return h.Name == name }) {
			situation.Expiring = c.expiring(ctx, all) // only hosts that are not listed need this
			break
		}
	}
	return nil
}

// expiring returns Situation.Expiring, which is empty if the cluster does not list its problems.
func (c *runningCluster) expiring(ctx context.Context, all members) map[sup.NodeName]bool {
	var list struct{ Problems []health.Problem }
	if err := httpclient.Of(c.client).Get(ctx, &list, nil, "v1", "problems"); err != nil {
		return nil
	}
	expiring := map[sup.NodeName]bool{}
	for name, m := range all {
		if m.Up {
			expiring[name] = false
		}
	}
	for _, p := range list.Problems {
		switch p.Kind {
		case health.Certificate.Name:
			expiring[p.Node] = true
		case health.Unreachable.Name:
			delete(expiring, p.Node)
		}
	}
	return expiring
}

// await calls step with the current members until it succeeds, and prints each new reason to wait.
func (c *runningCluster) await(ctx context.Context, timeout time.Duration, step func(members) error) error {
	deadline := time.Now().Add(timeout)
	for shown := ""; ; {
		now, err := c.members(ctx)
		reason := "waiting for the cluster to answer"
		if err == nil {
			err = step(now)
			reason = fmt.Sprint(err)
		}
		if refusal := c.refusedToken(err); err == nil || refusal != nil {
			return refusal
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("timed out after %s: %w; \"systemctl status supnode\" on a host shows what its node waits for", timeout, err)
		}
		if reason != shown {
			fmt.Fprintln(c.progress, eventline.Printable(reason))
			shown = reason
		}
		if !poll.Sleep(ctx, session.PollInterval) {
			return ctx.Err()
		}
	}
}

// awaitNodes waits until the nodes are up at their addresses. It asks the leader to replace the servers among
// them that are down, which the leader does only for a node that waits with an empty data directory.
func (c *runningCluster) awaitNodes(ctx context.Context, changes ...provision.Change) error {
	return c.await(ctx, joinTimeout, func(now members) (waiting error) {
		for _, change := range changes {
			m := now[change.Name]
			if change.Readmit && !m.Up && !m.Joining {
				waiting = cmp.Or(waiting, c.send(ctx, http.MethodPost, "servers", string(change.Name), "replace"))
			}
			if !m.Up || change.Restart && m.Addr != change.NodeAddr() || change.Readmit && m.Joining {
				waiting = cmp.Or(waiting, fmt.Errorf("waiting for %s to join", change.Name))
			}
		}
		return waiting
	})
}

func (c *runningCluster) promote(ctx context.Context, name sup.NodeName) error {
	body, _ := json.Marshal(map[string]sup.NodeName{"name": name}) // it is a string
	return c.await(ctx, joinTimeout, func(members) error {
		var server sup.ServerInfo
		answer, err := httpclient.Of(c.client).Do(ctx, httpclient.Request{Method: http.MethodPost, Path: []string{"v1", "servers"}, Body: body})
		if err == nil {
			err = answer.Into(&server)
		}
		if err == nil && server.Role == "joining" {
			err = fmt.Errorf("%s is not a voter yet: %s", name, cmp.Or(server.Why, "replicating the log"))
		}
		return err
	})
}

// forget removes a lost agent. The leader refuses if it has returned, may run commands or holds a volume.
func (c *runningCluster) forget(ctx context.Context, name sup.NodeName) error {
	return c.await(ctx, leaderTimeout, func(now members) error {
		if _, member := now[name]; !member {
			return nil
		}
		return c.send(ctx, http.MethodDelete, "nodes", string(name))
	})
}

// reload restarts a node in place if its change needs that.
func (c *runningCluster) reload(ctx context.Context, change provision.Change) error {
	if !change.Reload {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	if err := c.client.RestartNode(ctx, change.Name); err != nil {
		return fmt.Errorf("restart %s in place: %w", change.Name, err)
	}
	return nil
}

func (c *runningCluster) send(ctx context.Context, method string, path ...string) error {
	_, err := httpclient.Of(c.client).Do(ctx, httpclient.Request{Method: method, Path: append([]string{"v1"}, path...)})
	return err
}
