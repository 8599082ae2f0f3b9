package clustercmd

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/datadir/identity"
	"github.com/supnode/supnode/internal/datadir/store"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
)

func (c *command) raft() *cobra.Command {
	peers := &cobra.Command{
		Use: "peers", Short: "List the servers as seen by the queried node", Args: session.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.Show(cmd.Context(), httpclient.Request{Method: http.MethodGet, Path: []string{"v1", "status"}},
				session.Decoded(func(s node.Status) error {
					return c.printPeers(cmd, s)
				}))
		},
	}
	transfer := &cobra.Command{
		Use: "transfer-leadership [NODE]", Short: "Transfer leadership to another server without affecting children",
		Args: session.TakesOptional("NODE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			query := url.Values{}
			if len(args) == 1 {
				query.Set("to", args[0])
			}
			return c.Show(cmd.Context(), httpclient.Request{
				Method: http.MethodPost, Path: []string{"v1", "raft", "transfer-leadership"}, Query: query,
			}, session.Decoded(func(now struct{ Leader string }) error {
				_, err := fmt.Fprintf(c.Out, "%s is the leader\n", now.Leader)
				return err
			}))
		},
	}
	c.AddClientFlags(peers, transfer)
	return session.Group("raft", "Inspect Raft, transfer leadership and recover from quorum loss",
		peers, c.raftLast(), c.raftLog(), c.raftRecover(), transfer)
}

// printPeers prints one node's view. Node statuses are optional, as there may be no quorum.
func (c *command) printPeers(cmd *cobra.Command, s node.Status) error {
	if len(s.Peers) > 0 {
		return session.Table(c.Out, serverRows(s.Peers))
	}
	states := map[supervisor.NodeName]string{} // agents do not monitor the servers
	var l struct{ Nodes []supervisor.NodeInfo }
	_ = c.Get(cmd.Context(), &l, url.Values{"consistency": {"stale"}}, "v1", "nodes")
	for _, n := range l.Nodes {
		states[n.Name] = n.Status
	}
	rows := [][]string{{"NAME", "ADDR", "ROLE", "STATUS"}}
	for _, p := range s.Servers {
		role := "follower"
		switch {
		case s.Leader == "":
			role = ""
		case p.Name == s.Leader:
			role = "leader"
		}
		rows = append(rows, []string{string(p.Name), p.Addr, role, states[p.Name]})
	}
	return session.Table(c.Out, rows)
}

func (c *command) raftLast() *cobra.Command {
	cmd := &cobra.Command{
		Use: "last DATA_DIR", Short: "Print the last term and index in a server's data_dir",
		Long: "Print the term and index of the last Raft entry in a local data_dir. The server may be\n" +
			"running. After a permanent loss of quorum, recover from the server with the highest term,\n" +
			"using the index to break ties.",
		Args: session.Takes("DATA_DIR"),
		RunE: func(_ *cobra.Command, args []string) error {
			term, index, err := store.Last(filepath.Join(args[0], identity.RaftDir))
			if err != nil {
				return err
			}
			if c.JSON() {
				_, err = fmt.Fprintf(c.Out, "{\"term\": %d, \"index\": %d}\n", term, index)
				return err
			}
			return session.Pairs(c.Out, [][2]string{{"term", fmt.Sprint(term)}, {"index", fmt.Sprint(index)}})
		},
	}
	c.AddOutputFlag(cmd)
	return cmd
}

func (c *command) raftLog() *cobra.Command {
	var from uint64
	var limit int
	cmd := &cobra.Command{
		Use: "log DATA_DIR", Short: "Print the Raft log in a server's data_dir",
		Long: "Print the Raft log in a local data_dir without modifying it. If the server is running, a\n" +
			"copy of the log is read. The newest entries may be uncommitted. With -o json, each entry is\n" +
			"one line.",
		Args: session.Takes("DATA_DIR"),
		RunE: func(_ *cobra.Command, args []string) error {
			if err := session.CheckRange("limit", limit, 1, store.MaxRead); err != nil {
				return err
			}
			entries, err := store.ReadLog(filepath.Join(args[0], identity.RaftDir), from, limit)
			if err != nil {
				return err
			}
			return c.printEntries(entries)
		},
	}
	cmd.Flags().Uint64Var(&from, "from", 0, "index of the first entry (default: show the newest entries)")
	cmd.Flags().IntVar(&limit, "limit", 50, "maximum number of entries")
	c.AddOutputFlag(cmd)
	return cmd
}

func (c *command) printEntries(entries []store.Entry) error {
	rows := [][]string{{"INDEX", "TERM", "TIME", "KIND", "WHAT"}}
	for _, e := range entries {
		l := logLineOf(e)
		if c.JSON() {
			if err := json.NewEncoder(c.Out).Encode(l); err != nil {
				return err
			}
			continue
		}
		at := ""
		if l.Time != nil {
			at = l.Time.Format(time.RFC3339Nano)
		}
		rows = append(rows, []string{fmt.Sprint(l.Index), fmt.Sprint(l.Term), at, l.Kind, cmp.Or(strings.Join(l.What, ", "), l.Wrong)})
	}
	if c.JSON() {
		return nil
	}
	return session.Table(c.Out, rows)
}
