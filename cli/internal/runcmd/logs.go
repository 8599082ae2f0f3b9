package runcmd

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/eventline"
	"github.com/supnode/supnode/cli/internal/lookup"
	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/poll"
)

// The default and maximum of --lines.
const (
	defaultLines = 100
	maxLines     = 1_000_000
)

func (c *command) logs() *cobra.Command {
	q, raw, since := httpclient.LogQuery{}, false, ""
	cmd := &cobra.Command{
		Use: "logs SUP CHILD", Short: "Print a command's stdout and stderr", Args: session.Takes("SUP", "CHILD"),
		Long: "Print the last lines of a command's stdout and stderr, from whichever node holds them. With\n" +
			"-f, follow the log across restarts and moves until the child is removed; restarts, moves and\n" +
			"gaps are reported on stderr. Requires the operator role, because logs may contain secrets.\n\n" +
			"For a supervisor or a replica set, all its logs are printed, each line prefixed with its child.\n\n" +
			"With --access, print the requests that the routes of SUP have answered on all nodes. Without\n" +
			"SUP, print all requests, including those that matched no route.\n\n" +
			"On a terminal, control characters are escaped unless --raw is given. Pipes and files receive\n" +
			"the original bytes. With -o json, each record is one line.",
		RunE: func(cmd *cobra.Command, args []string) error {
			flag := "lines"
			if cmd.Flags().Changed("tail") {
				flag = "tail"
			}
			if err := session.CheckRange(flag, q.Lines, 0, maxLines); err != nil {
				return err
			}
			if since != "" {
				var err error
				if c.logsSince, err = session.ParseSince(since, time.Now()); err != nil {
					return err
				}
				q.AllNodes = true
			}
			if (since != "" || q.Run != 0) && !cmd.Flags().Changed(flag) {
				q.Lines, q.Whole = maxLines, true
			}
			if cmd.Flags().Changed("run") && (q.Run == 0 || args[1] == "") {
				return session.Usagef("--run needs SUP/CHILD and a number from the RUN column of supnode schedules history")
			}
			q.Supervisor, q.Child = args[0], args[1]
			cl, err := c.HTTP()
			if err != nil {
				return err
			}
			if q.Run != 0 {
				if err := c.explainRun(cmd.Context(), session.ChildKey(args[0], args[1]), q.Run); err != nil {
					return err
				}
			}
			if raw || c.JSON() {
				return c.printLogs(cmd.Context(), cl, q)
			}
			screen := eventline.ForLog(c.Out)
			c.Out = screen
			return errors.Join(c.printLogs(cmd.Context(), cl, q), screen.Finish())
		},
	}
	cmd.Flags().BoolVarP(&q.Follow, "follow", "f", false, "follow the log across restarts and moves")
	cmd.Flags().IntVarP(&q.Lines, "lines", "n", defaultLines, "number of lines to show from the end of the log")
	cmd.Flags().IntVar(&q.Lines, "tail", defaultLines, "same as --lines")
	cmd.Flags().StringVar(&since, "since", "", "only lines newer than this age (such as 1h) or RFC 3339 time, from all nodes")
	cmd.Flags().Uint64Var(&q.Run, "run", 0, "only the output of this run of a scheduled job; see supnode schedules history")
	cmd.Flags().BoolVar(&raw, "raw", false, "do not escape control characters, such as colors, on a terminal")
	cmd.Flags().BoolVarP(&q.Timestamps, "timestamps", "t", false, "prefix each line with its time (UTC), if known")
	cmd.Flags().BoolVar(&q.Access, "access", false, "print the access log of the supervisor's routes")
	cmd.Flags().StringVar(&q.Node, "node", "", "read only the log on this node")
	run := cmd.RunE
	session.AcceptChildPath(cmd)
	lookup.InferOnlyChild(c.Session, cmd)
	checkChild, runChild := cmd.Args, cmd.RunE
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		switch {
		case !q.Access:
			return checkChild(cmd, args)
		case len(args) > 1 || len(args) == 1 && strings.Contains(args[0], "/"):
			return session.Usagef("--access takes only a top-level supervisor, whose routes share one log; each line names its replica")
		}
		return session.TakesOptional("SUP")(cmd, args)
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		cmd.SetContext(httpclient.WithOutageReads(cmd.Context()))
		if !q.Access {
			return runChild(cmd, args)
		}
		q.Timestamps = true // every line has its time
		return run(cmd, append(args, "", ""))
	}
	c.AddClientFlags(cmd)
	return cmd
}

// printLog prints a log. When following, it reconnects if the stream breaks.
func (c *command) printLog(ctx context.Context, cl *httpclient.Client, q httpclient.LogQuery, emit func(httpclient.LogRecord) error) error {
	troubled, begun := false, false
	filter := sinceFilter{from: c.logsSince, keepStamps: q.Timestamps}
	q.Since, q.Timestamps = c.logsSince, q.Timestamps || !c.logsSince.IsZero()
	for {
		err := cl.Logs(ctx, &q, func(rec httpclient.LogRecord) error {
			troubled, begun = false, true
			if !c.logsSince.IsZero() && len(rec.Data) > 0 {
				if rec.Data = filter.apply(rec.Data); len(rec.Data) == 0 {
					return nil
				}
			}
			return emit(rec)
		})
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil && q.Follow:
			return nil // an interrupt is the normal way to stop
		case !q.Since.IsZero() && session.NeedsUpgrade(err):
			q.Since = time.Time{} // the filter gives the same result
			continue
		case !q.Follow || !begun && q.After == "" || !httpclient.Passing(err):
			return err
		case !troubled:
			fmt.Fprintf(c.Err, "supnode: %s; retrying\n", err)
		}
		troubled = true
		poll.Sleep(ctx, retryEvery)
	}
}

func (c *command) printRecord(rec httpclient.LogRecord) error {
	if c.JSON() {
		line, err := json.Marshal(rec)
		if err != nil {
			return err
		}
		_, err = fmt.Fprintf(c.Out, "%s\n", line)
		return err
	}
	if rec.Note != "" {
		fmt.Fprintf(c.Err, "supnode: %s\n", eventline.Printable(rec.Note))
	}
	_, err := c.Out.Write(rec.Data)
	return err
}

// retryEvery is the pause before all nodes are tried again.
const retryEvery = time.Second

// logStamp is the prefix of a log line that was requested with timestamps.
const logStamp = "2006-01-02T15:04:05.000Z "

// sinceFilter drops the lines of a timestamped log that were written before a given time. A line
// without a timestamp is treated like the line before it. The nodes skip most such lines, but not those
// of a run, nor those that follow while the time is in the future.
type sinceFilter struct {
	from       time.Time
	keepStamps bool

	wanted  bool // the current line
	midLine bool // the previous chunk ended within a line
}

// apply filters the next chunk. The server never splits a timestamp across chunks.
func (f *sinceFilter) apply(chunk []byte) (out []byte) {
	for line := range bytes.Lines(chunk) {
		if !f.midLine && len(line) >= len(logStamp) {
			if at, err := time.Parse(logStamp, string(line[:len(logStamp)])); err == nil {
				if f.wanted = !at.Before(f.from); !f.keepStamps {
					line = line[len(logStamp):]
				}
			}
		}
		if f.midLine = !bytes.HasSuffix(line, []byte("\n")); f.wanted {
			out = append(out, line...)
		}
	}
	return out
}
