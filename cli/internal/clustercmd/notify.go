package clustercmd

import (
	"cmp"
	"encoding/json"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/node"
)

// notify returns the commands that manage notifications.
func (c *command) notify() *cobra.Command {
	path := []string{"v1", "notify"}
	put := func(cmd *cobra.Command, to node.NotifyTargets) error {
		body, _ := json.Marshal(to) // strings always encode
		return c.Show(cmd.Context(), httpclient.Request{Method: http.MethodPut, Path: path, Body: body},
			session.Decoded(c.printNotifyTargets))
	}
	var to node.NotifyTargets
	set := &cobra.Command{
		Use: "set [URL]", Short: "Post problems to a webhook, and send a heartbeat", Args: session.TakesOptional("URL"),
		Long: "Post each problem to URL when it has lasted for a minute, and when it ends. The message suits the\n" +
			"incoming webhooks of Slack, Mattermost, Discord and ntfy. The leader tests both URLs before it stores\n" +
			"them. They replace the previous ones, so always pass all that you need.",
		Example: "  supnode notify set https://chat.example.com/hooks/TOKEN --heartbeat https://monitor.example.com/ping/TOKEN",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				to.Webhook = args[0]
			}
			if cmd.Flags().Changed("heartbeat") && to.Heartbeat == "" {
				return session.Usagef("--heartbeat is empty")
			} else if to == (node.NotifyTargets{}) {
				return session.Usagef("pass a URL, --heartbeat or both; `supnode notify rm` ends the notifications")
			}
			return put(cmd, to)
		},
	}
	set.Flags().StringVar(&to.Heartbeat, "heartbeat", "", "request this `URL` twice a minute while there is no critical problem")
	show := &cobra.Command{
		Use: "show", Short: "Show the hosts that receive notifications", Args: session.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.Show(cmd.Context(), httpclient.Request{Method: http.MethodGet, Path: path}, session.Decoded(c.printNotifyTargets))
		},
	}
	remove := &cobra.Command{
		Use: "rm", Short: "End the notifications and the heartbeat", Args: session.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error { return put(cmd, node.NotifyTargets{}) },
	}
	c.AddClientFlags(set, show, remove)
	return session.Group("notify", "Get a message when there is a problem", set, show, remove)
}

func (c *command) printNotifyTargets(to node.NotifyTargets) error {
	return session.Pairs(c.Out, [][2]string{{"webhook", cmp.Or(to.Webhook, "none")}, {"heartbeat", cmp.Or(to.Heartbeat, "none")}})
}
