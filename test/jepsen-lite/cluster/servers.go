package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/supnode/supnode/test/jepsen-lite/history"
)

// Join starts a spare node on an empty disk, with a file that lists the present servers, and makes it one of them.
func (c *Cluster) Join(ctx context.Context, name string) error {
	n := c.Node(name)
	if err := errors.Join(os.RemoveAll(n.Data), n.write(), n.Start()); err != nil {
		return err
	}
	c.mu.Lock()
	c.members = append(c.members, name)
	c.mu.Unlock()
	if err := c.Ready(ctx, name); err != nil {
		return err
	}
	c.Note(name, history.Joins, "")
	if err := c.ask(ctx, http.MethodPost, "/v1/servers", map[string]string{"name": name}); err != nil {
		return err
	}
	c.serve(append(slices.Clone(c.servers), name))
	return c.Vote(ctx)
}

func (c *Cluster) serve(names []string) {
	if c.servers = names; len(names)%2 == 1 {
		c.listed = names
	}
}

// Leave demotes a server, checks that it works as an agent, stops it and removes it from the
// cluster.
func (c *Cluster) Leave(ctx context.Context, name string) error {
	n := c.Node(name)
	c.Note(name, history.Leaves, "")
	if err := c.ask(ctx, http.MethodDelete, "/v1/servers/"+name, nil); err != nil {
		return err
	}
	c.serve(slices.DeleteFunc(slices.Clone(c.servers), func(s string) bool { return s == name }))
	err := Until(ctx, name+" to continue as an agent", func(ctx context.Context) error {
		is, err := n.Status(ctx)
		if err == nil && is.Role != "agent" {
			err = fmt.Errorf("its role is %s", is.Role)
		}
		return errors.Join(err, n.IsReady(ctx))
	})
	if err != nil {
		return err
	}
	if err := n.Leave(ctx); err != nil {
		return err
	}
	c.mu.Lock()
	c.members = slices.DeleteFunc(c.members, func(m string) bool { return m == name })
	c.mu.Unlock()
	return c.ask(ctx, http.MethodDelete, "/v1/nodes/"+name, nil)
}

// Replace starts a server with an empty disk and the current server list, and replaces its previous
// identity.
func (c *Cluster) Replace(ctx context.Context, name string) error {
	n := c.Node(name)
	c.Note(name, history.Emptied, "")
	if err := errors.Join(os.RemoveAll(n.Data), n.write(), n.Start()); err != nil {
		return err
	}
	if err := c.ask(ctx, http.MethodPost, "/v1/servers/"+name+"/replace", nil); err != nil {
		return err
	}
	if !slices.Contains(c.servers, name) { // after a recovery
		c.serve(append(slices.Clone(c.servers), name))
	}
	return c.Vote(ctx)
}

// Vote waits until exactly the requested servers are up and voting.
func (c *Cluster) Vote(ctx context.Context) error {
	client := c.Client()
	defer client.Close()
	return Until(ctx, fmt.Sprintf("%v to be the servers", c.servers), func(ctx context.Context) error {
		var is struct {
			Servers []struct {
				Name, Role, Why string
				Up              bool
			}
		}
		if _, err := client.Do(ctx, http.MethodGet, "/v1/servers", nil, nil, &is, ""); err != nil {
			return err
		}
		for _, s := range is.Servers {
			if !s.Up || s.Role == "joining" || !slices.Contains(c.servers, s.Name) {
				return fmt.Errorf("%+v", s)
			}
		}
		if len(is.Servers) != len(c.servers) {
			return fmt.Errorf("found %d servers", len(is.Servers))
		}
		return nil
	})
}

// ask retries a membership change until it is accepted, since the node may still be starting.
func (c *Cluster) ask(ctx context.Context, method, path string, body any) error {
	client := c.Client()
	defer client.Close()
	return Until(ctx, method+" "+path, func(ctx context.Context) error {
		_, err := client.Do(ctx, method, path, nil, body, nil, "")
		return err
	})
}

// ends matches the last log index in the output of `supnode raft recover`.
var ends = regexp.MustCompile(`ends at term (\d+), index (\d+)`)

// Recover creates a new cluster from a stopped server's disk, and returns the extent of its log.
func (c *Cluster) Recover(ctx context.Context, name string) (r history.Recovery, err error) {
	n, lost := c.Node(name), slices.DeleteFunc(slices.Clone(c.servers), func(s string) bool { return s == name })
	r = history.Recovery{At: history.Now(), Node: name}
	out, err := exec.CommandContext(ctx, n.Program(), "raft", "recover", n.Data, "--lost", strings.Join(lost, ","), "--yes").CombinedOutput()
	said := ends.FindSubmatch(out)
	if err != nil || said == nil {
		return r, fmt.Errorf("raft recover of %s: %w\n%s", name, err, out)
	}
	r.Index, err = strconv.ParseUint(string(said[2]), 10, 64)
	c.servers = []string{name} // the config files are unchanged
	c.Note(name, history.Recovered, fmt.Sprintf("its log ends at entry %d", r.Index))
	return r, err
}
