package runcmd

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/cli/internal/lookup"
	"github.com/supnode/supnode/cli/internal/rollout"
	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/cli/internal/upload"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/supervisor"
)

// soleChild is the ID of the child that "supnode run" creates.
const soleChild = "main"

// run keeps one command running, without a manifest.
func (c *command) run() *cobra.Command {
	var f *childFlags
	var count int
	var waits bool
	var from string
	cmd := &cobra.Command{
		Use:   "run (NAME | --from SUP/CHILD) [flags] -- COMMAND [ARG…]",
		Short: "Run a command and keep it running",
		Long: "Run a command on one of the nodes and restart it, with backoff, when it exits or its node is\n" +
			"lost. The command becomes the child \"main\" of a new supervisor NAME.\n\n" +
			"Unless flags set them, the spec gets ready: {after: 1s} and a backoff that begins at 100ms. Every\n" +
			"start and restart is therefore reported a second after the process starts. If the command fails\n" +
			"within its first second, its exit is reported and the status is 1. With --restart transient or\n" +
			"temporary, NAME can be reused once the command has finished.\n\n" +
			"With --image, the words after -- are optional and replace the image's arguments, as in docker run.\n" +
			"--entrypoint replaces its entrypoint.\n\n" +
			"With --from, the command runs once with the image or bundle, user, directory, variables, secrets\n" +
			"and placement of a child, which need not be running. Its supervisor is removed afterwards.\n" +
			"Add -it for a terminal. For a Compose service, COMMAND is optional and is passed to the entrypoint,\n" +
			"unless the entrypoint is the application itself and COMMAND is another program.\n\n" +
			"With --cron, --every or --at, the command runs on a schedule instead; see supnode schedules.",
		Example: "  supnode run web -- /usr/bin/python3 -m http.server 8000\n" +
			"  supnode run api --bundle ./dist -- ./api --verbose\n" +
			"  supnode run --from shop/web -it -- bash\n" +
			"  supnode run www --image nginx:1.27 --port 8080 --container-port 80\n" +
			"  supnode run backup --cron '30 2 * * *' --time-zone Europe/Berlin -- /opt/bin/backup\n" +
			"  supnode run db --node n2 --ready-tcp 127.0.0.1:5432 -- /opt/db/bin/server",
		Args: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("from") {
				if from == "" || (cmd.ArgsLenAtDash() == 0) != (len(args) > 0) { // both or neither
					return session.Usagef("expected --from SUP/CHILD without a name, then -- and the command")
				}
				return session.CheckPath(from)
			}
			if usesEntrypoint := len(args) == 1 && f.exec["image"] != nil; !usesEntrypoint && (cmd.ArgsLenAtDash() != 1 || len(args) < 2) {
				return session.Usagef("expected a name, then -- and the command; usage: %s", cmd.UseLine())
			}
			return session.Takes("NAME")(cmd, args[:1])
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if from == "" {
				c.warnRelativePaths(f, args[min(2, len(args)):])
			}
			waits = waits || from != ""
			if err := f.checkTimeout(cmd); err != nil {
				return err
			}
			replicated := cmd.Flags().Changed("count")
			if waits && (replicated || f.spec["restart"] == string(supervisor.Permanent) || f.exec["ready"] != nil) {
				return session.Usagef("--wait and --from cannot be combined with --count, --restart permanent or readiness checks")
			}
			if f.interactive && !waits {
				return session.Usagef("-i needs --wait or --from")
			}
			if replicated {
				f.spec["count"] = count
			}
			if f.spec["schedule"] != nil {
				if waits {
					return session.Usagef("--wait and --from cannot be combined with a schedule")
				}
				return c.runScheduled(cmd.Context(), f, args[0], args[1:])
			}
			var streams jobStreams
			if waits {
				var err error
				if streams, err = c.planStreams(cmd.Context(), f); err != nil {
					return err
				}
			}
			if from != "" {
				return c.runFrom(cmd.Context(), f, streams, from, args)
			}
			streams.splitLog(f)
			body, err := f.manifest(args[0], args[1:], waits)
			if err == nil {
				body, err = upload.Spec(cmd.Context(), c.Session, body, ".")
			}
			if err != nil {
				return err
			}
			defer upload.ShowPulls(cmd.Context(), c.Session, body)()
			if waits {
				return c.runJob(cmd.Context(), job{Key: session.ChildKey(args[0], soleChild)}, streams, body)
			}
			if err := c.startSupervisor(cmd, args[0], body, replicated); err != nil {
				return err
			}
			rollout.PrintURLs(cmd.Context(), c.Session, args[0], body)
			return nil
		},
	}
	f = describeChild(cmd, "id", "behavior", "count", "significant", "after")
	cmd.Flags().IntVar(&count, "count", 0, "run this many replicas, main.1 to main.N, spread over the nodes")
	cmd.Flags().BoolVar(&waits, "wait", false, "run the command once with this stdin, stdout and stderr, and exit with its status")
	cmd.Flags().BoolVarP(&f.interactive, "interactive", "i", false,
		"with --wait, also pass input from a terminal, or from a pipe that is silent for the first 5s")
	cmd.Flags().StringVar(&from, "from", "", "run the command once with the spec of this `SUP/CHILD`; implies --wait")
	c.AddClientFlags(cmd)
	return cmd
}

// manifest is the manifest of a supervisor with the one child that the flags describe.
func (f *childFlags) manifest(name string, command []string, job bool) ([]byte, error) {
	all := fields{"name": name, "restart_intensity": fields{"exceeded": supervisor.ExceededWait}}
	f.spec["id"] = soleChild
	if f.spec["count"] != nil && f.selector == "" {
		all["selector"] = supervisor.SelectSpread
	}
	if job && f.spec["restart"] == nil {
		f.spec["restart"] = string(supervisor.Temporary)
	}
	if !job && f.exec["ready"] == nil {
		f.exec["ready"] = fields{"after": "1s"}
	}
	restart := f.spec["restart"]
	if f.spec["backoff"] == nil && restart != string(supervisor.Temporary) { // a temporary child never restarts
		f.spec["backoff"] = fields{}
	}
	if restart == string(supervisor.Temporary) || restart == string(supervisor.Transient) { // free the name once the command finishes
		f.spec["significant"], all["auto_shutdown"] = true, supervisor.AnySignificant
		if f.spec["count"] != nil {
			all["auto_shutdown"] = supervisor.AllSignificant
		}
	}
	child, err := f.body(command)
	if err != nil {
		return nil, err
	}
	all["children"] = []json.RawMessage{child}
	return json.Marshal(all)
}

// startSupervisor starts a supervisor and prints where its child runs.
func (c *command) startSupervisor(cmd *cobra.Command, name string, manifest []byte, replicated bool) error {
	ctx := cmd.Context()
	start := httpclient.Request{Method: http.MethodPost, Path: []string{"v1", "supervisors"}, Body: manifest}
	ans, err := rollout.Send(ctx, c.Session, name, start)
	if err != nil {
		return err
	}
	if err := c.PrintWarnings(ans); err != nil {
		return err
	}
	if replicated {
		return c.PrintChildren(ctx, api.ChildFilter{Supervisor: supervisor.Name(name)})
	}
	r, err := session.Send(ctx, c.Session, session.With((*api.Client).Child, session.ChildKey(name, soleChild)))
	if err == nil {
		ans = r.Pages[0]
	} else if session.IsChildNotFound(err) {
		if was, known := lookup.EndedChild(ctx, c.Session, name, soleChild); known {
			ans, err = was, nil
		}
	}
	if err != nil {
		return fmt.Errorf("%s was started, but its status could not be read: %w", name, err)
	}
	return c.PrintAnswer(ans, session.Decoded(func(ch supervisor.ChildInfo) error {
		if ch.Status == supervisor.StatusEnded {
			_, err := fmt.Fprintf(c.Out, "%s ran on %s and exited: %s\n", name, ch.Node, describe.LastExit(ch))
			return err
		}
		_, err := fmt.Fprintf(c.Out, "%s is %s on %s, pid %d\n", name, ch.Status, ch.Node, ch.PID)
		return err
	}))
}

// runScheduled implements supnode run with --cron, --every or --at.
func (c *command) runScheduled(ctx context.Context, f *childFlags, name string, command []string) error {
	f.spec["id"] = soleChild
	child, err := f.body(command)
	if err == nil {
		child, err = upload.Spec(ctx, c.Session, child, ".")
	}
	if err != nil {
		return err
	}
	body, err := json.Marshal(fields{"name": name, "selector": supervisor.SelectLeastLoaded, "children": []json.RawMessage{child}})
	if err != nil {
		return err
	}
	return c.Show(ctx, httpclient.Request{
		Method: http.MethodPost, Path: []string{"v1", "supervisors"}, Body: body,
	}, func(ans httpclient.Answer) error {
		if err := c.PrintWarnings(ans); err != nil {
			return err
		}
		return c.listSchedules(ctx, name)
	})
}
