package clustercmd

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/supervisor"
)

func (c *command) clusterGroup() *cobra.Command {
	show := &cobra.Command{
		Use: "show", Short: "Show the cluster's ID, version and settings", Args: session.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.Show(cmd.Context(), httpclient.Request{Method: http.MethodGet, Path: []string{"v1", "cluster"}},
				session.Decoded(func(i supervisor.ClusterInfo) error {
					return session.Pairs(c.Out, [][2]string{
						{"id", i.ID},
						{"version", fmt.Sprintf("%d%s", i.Version, upgradable(i))},
						{"lease_ttl", i.LeaseTTL.String()},
						{"heartbeat_interval", i.HeartbeatInterval.String()},
						{"fast_failover", i.FastFailover},
						{"event_history", supervisor.Size(i.EventHistory).String()},
						{
							"retained_bytes", describe.When(i.RetainedBytes > 0, fmt.Sprintf("%s (%d bytes in use)",
								supervisor.Size(i.RetainedBytes), i.RetainedInUse)),
						},
						{"node_lost_after", i.NodeLostAfter.String()},
					})
				}))
		},
	}
	set, shutdown, upgrade := c.clusterSet(), c.clusterShutdown(), c.clusterUpgrade()
	c.AddClientFlags(show, set, shutdown, upgrade)
	return session.Group("cluster", "Manage cluster-wide settings and upgrades", show, set, shutdown, upgrade)
}

func (c *command) clusterUpgrade() *cobra.Command {
	var expandSecrets bool
	cmd := &cobra.Command{
		Use: "upgrade", Short: "Finalize a cluster upgrade",
		Long: "Enable the features of a new version after installing it on every node. Until this command\n" +
			"runs, any node can be downgraded. Afterwards, nodes running the previous version can no\n" +
			"longer join. This cannot be undone. If an app is starting, the command waits for it for two minutes.",
		Args: session.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			upgrade := httpclient.Request{Method: http.MethodPost, Path: []string{"v1", "cluster", "upgrade"}}
			if expandSecrets {
				upgrade.Query = url.Values{"expand_secrets": {"true"}}
			}
			return c.finalize(cmd.Context(), upgrade)
		},
	}
	cmd.Flags().BoolVar(&expandSecrets, "expand-secrets", false,
		"accept that ${NAME} in a stored env is replaced by the child's secret of that name")
	return cmd
}

// startPatience is how long an upgrade waits for apps that are starting. A start is overdue after the same time.
const startPatience = 2 * time.Minute

// finalize repeats the request for an upgrade while the leader refuses it because an app is starting.
func (c *command) finalize(ctx context.Context, upgrade httpclient.Request) error {
	deadline, isFirst := time.Now().Add(startPatience), true
	for {
		err := c.Show(ctx, upgrade, session.Decoded(c.printUpgrade))
		if !session.FailedWith(err, supervisor.CodeBusy) || time.Now().After(deadline) || !poll.Sleep(ctx, time.Second) {
			return err
		}
		if isFirst {
			fmt.Fprintf(c.Err, "supnode: %s; waiting\n", err)
		}
		isFirst = false
	}
}

func (c *command) printUpgrade(i supervisor.ClusterInfo) error {
	_, err := fmt.Fprintf(c.Out, "the cluster is at version %d\n", i.Version)
	for _, child := range i.LegacyDefaults {
		fmt.Fprintf(c.Out, "%s has a route and a volume, and keeps its previous defaults: %s\n", child, describe.LegacyDefaults)
	}
	if i.Version < format.Version { // a node upgrades only to its own latest version
		fmt.Fprintf(c.Err, "supnode: warning: this program supports cluster version %d, but the node that answered runs an "+
			"older supnode; restart every node with the new binary, then run supnode cluster upgrade again\n", format.Version)
	}
	return err
}

// settings lists the settings that can be changed.
var settings = []string{"lease_ttl", "heartbeat_interval", "fast_failover", "event_history", "retained_bytes"}

func (c *command) clusterSet() *cobra.Command {
	var dry bool
	cmd := &cobra.Command{
		Use: "set SETTING=VALUE…", Short: "Change cluster-wide settings",
		Long: "Change " + strings.Join(settings[:4], ", ") + " or " + settings[4] + " on all nodes,\noverriding their config files.\n" +
			"\nA longer lease_ttl takes effect immediately. If a shorter one needs shorter election timeouts, the\n" +
			"servers first restart in place, one at a time, as with `supnode nodes restart`: their commands keep\n" +
			"running, and their actors move or restart.",
		Example: "  supnode cluster set lease_ttl=10s heartbeat_interval=1s --dry-run",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return session.Usagef("SETTING=VALUE is missing; valid settings: %s", strings.Join(settings, ", "))
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			body, err := settingsBody(args)
			if err != nil {
				return err
			}
			query := url.Values{}
			if dry {
				query.Set("dry_run", "true")
			}
			set := httpclient.Request{Method: http.MethodPatch, Path: []string{"v1", "cluster"}, Query: query, Body: body}
			refusal := c.Show(cmd.Context(), set, session.Decoded(c.printSettingChanges))
			servers := serversToRestart(refusal)
			switch {
			case len(servers) == 0 || dry && c.JSON():
				return refusal
			case dry:
				_, err := fmt.Fprintf(c.Out,
					"would restart %s in place to shorten election timeouts, then change the settings\n",
					nodeList(servers))
				return err
			}
			if err := c.restartForLease(cmd.Context(), servers, body); err != nil {
				session.PrintError(c.Err, refusal) // it has the steps for servers that cannot restart in place
				return err
			}
			return c.Show(cmd.Context(), set, session.Decoded(c.printSettingChanges))
		},
		ValidArgsFunction: func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
			names := make([]string, len(settings))
			for i, s := range settings {
				names[i] = s + "="
			}
			return names, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
		},
	}
	cmd.Flags().BoolVar(&dry, "dry-run", false, "show the changes without applying them")
	return cmd
}

type settingChange struct{ Name, From, To string }

func (c *command) printSettingChanges(l struct{ Changes []settingChange }) error {
	if len(l.Changes) == 0 {
		_, err := fmt.Fprintln(c.Out, "no changes")
		return err
	}
	rows := [][]string{{"SETTING", "FROM", "TO"}}
	for _, s := range l.Changes {
		rows = append(rows, []string{s.Name, s.From, s.To})
	}
	return session.Table(c.Out, rows)
}

// settingsBody builds the request for SETTING=VALUE arguments. The cluster validates the values.
func settingsBody(args []string) ([]byte, error) {
	body := map[string]any{}
	for _, arg := range args {
		name, value, ok := strings.Cut(arg, "=")
		_, twice := body[name]
		switch {
		case !slices.Contains(settings, name):
			return nil, session.Usagef("unknown setting %q; valid settings: %s", name, strings.Join(settings, ", "))
		case !ok || value == "":
			return nil, session.Usagef("%s has no value; use %s=VALUE", name, name)
		case twice:
			return nil, session.Usagef("%s is specified more than once", name)
		}
		body[name] = value
		if name == "event_history" || name == "retained_bytes" {
			var size supervisor.Size
			if err := size.UnmarshalText([]byte(value)); err != nil {
				return nil, session.Usagef("%s: %w", name, err)
			}
			body[name] = int64(size)
		}
	}
	return json.Marshal(body)
}

func upgradable(i supervisor.ClusterInfo) string {
	switch {
	case i.Version >= i.Latest:
		return ""
	case len(i.Older) == 0:
		return fmt.Sprintf(" (all nodes support version %d; run supnode cluster upgrade)", i.Latest)
	}
	return fmt.Sprintf(" (this node supports version %d; not yet upgraded: %s)", i.Latest, fsm.Names(i.Older))
}
