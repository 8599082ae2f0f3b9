package clustercmd

import (
	"bufio"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/internal/textutil"
	_ "github.com/supnode/supnode/node" // sets backend.PrepareRecovery
	"github.com/supnode/supnode/supervisor"
)

func (c *command) raftRecover() *cobra.Command {
	var o backend.RecoveryOptions
	var lost []string
	var name string
	var yes bool
	cmd := &cobra.Command{
		Use: "recover DATA_DIR (--lost SERVER,… | --from FILE)", Short: "Recover from permanent quorum loss, or restore a snapshot",
		Long: "Create a new single-server cluster from a stopped server's data_dir or from a snapshot. Writes\n" +
			"that exist only on the lost servers, or that were made after the snapshot, are lost. The\n" +
			"command shows what may be lost and asks for confirmation.\n\n" +
			"Run `supnode raft last` on every surviving disk and use the one with the highest term, then\n" +
			"the highest index. Afterwards, start the other servers with empty data directories and run\n" +
			"`supnode servers replace`.",
		Example: "  supnode raft recover /var/lib/supnode --lost n2,n3\n  supnode raft recover /var/lib/supnode --from state.snap",
		Args:    session.Takes("DATA_DIR"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("before") && o.Before == 0 {
				return session.Usagef("--before takes the index of a log entry, which is at least 1")
			}
			if o.Before != 0 && o.From != "" {
				return session.Usagef("--before applies to the log in the data_dir and cannot be combined with --from")
			}
			if len(lost) > 0 && o.From != "" || len(lost) == 0 && o.From == "" && !o.Salvage && o.Before == 0 {
				return session.Usagef("specify either --lost with all other servers, or --from with a snapshot; usage: %s", cmd.UseLine())
			}
			o.Warn = func(message string) { fmt.Fprintf(c.Err, "Warning: %s\n", message) }
			for _, l := range lost {
				o.Lost = append(o.Lost, supervisor.NodeName(l))
			}
			o.Dir, o.Node = args[0], supervisor.NodeName(name)
			if name != "" && !o.Node.Valid() {
				return session.Usagef("%s", o.Node.Wrong())
			}
			if o.From == "-" || o.From == "/dev/stdin" {
				if !yes {
					return session.Usagef("reading the snapshot from standard input requires --yes")
				}
				o.From, o.Backup = "standard input", c.In
			}
			r, err := backend.PrepareRecovery(cmd.Context(), o)
			if err != nil {
				return err
			}
			defer r.Close()
			plan := r.Plan()
			c.printRecoveryPlan(plan, o.From)
			if o.Before != 0 {
				fmt.Fprintf(c.Out, "Entry %d and all later entries will be discarded, even if they were acknowledged.\n", o.Before)
			}
			if o.Salvage {
				fmt.Fprint(c.Out, "Supervisors will be rebuilt from their specs and checkpoints. All nodes must run this version.\n")
			}
			for _, loss := range plan.Losses {
				fmt.Fprintf(c.Out, "  %s\n", loss)
			}
			if plan.Tokens != nil {
				fmt.Fprintf(c.Out, "The cluster keeps the API tokens %q.\n", plan.Tokens)
				if !plan.KnowsRevocations {
					fmt.Fprint(c.Out, "Warning: this data_dir has no record of later revocations. Revoke those tokens again.\n")
				}
			}
			if o.From != "" && !cmd.Flags().Changed("above-token") {
				fmt.Fprint(c.Out,
					"Warning: if this cluster was already recovered since the snapshot, fencing tokens (SUPNODE_INCARNATION)\n"+
						"may repeat. To prevent that, pass --above-token with the highest token your systems have seen.\n")
			}
			if !yes && !c.confirm() {
				return fmt.Errorf("nothing was changed")
			}
			kept, err := r.Commit(time.Now())
			if err != nil {
				return err
			}
			fmt.Fprintf(c.Out, "%s is the only server of the new cluster %s. Start it with its existing config file.\n", plan.Node, plan.Cluster)
			if missing := r.MissingBundles(); len(missing) > 0 {
				fmt.Fprintf(c.Out,
					"These bundles are missing. Copy them from another server before you empty its data_dir, or upload them again:\n  %s\n",
					strings.Join(missing, "\n  "))
			}
			if kept != "" {
				fmt.Fprintf(c.Out, "The previous log was moved to %s; delete it once the cluster is healthy.\n", kept)
			}
			if len(plan.Lost) > 0 {
				fmt.Fprintf(c.Out,
					"Then, for each of %s: start it with an empty data_dir, and run `supnode servers replace NAME`.\n",
					nodeList(plan.Lost))
			}
			return nil
		},
	}
	cmd.Flags().StringSliceVar(&lost, "lost", nil, "all other `servers`, whose data is permanently lost")
	cmd.Flags().StringVar(&o.From, "from", "", "restore this snapshot `file` (- for standard input), replacing the data on disk")
	cmd.Flags().StringVar(&name, "node", "", "node name, when restoring to an empty data_dir")
	cmd.Flags().Uint64Var(&o.AboveToken, "above-token", 0, "make all future fencing tokens exceed this `token`")
	cmd.Flags().BoolVar(&o.Salvage, "salvage", false, "rebuild an invalid state from its specs and checkpoints")
	cmd.Flags().Uint64Var(&o.Before, "before", 0, "discard the log entry with this `index`, which cannot be applied, and all later ones")
	cmd.Flags().BoolVar(&yes, "yes", false, "skip the confirmation")
	return cmd
}

// printRecoveryPlan describes the recovery and the data it may lose.
func (c *command) printRecoveryPlan(r backend.RecoveryPlan, from string) {
	what := fmt.Sprintf("The log of %s", r.Node)
	if from != "" {
		what = "The snapshot"
	}
	written := ""
	if r.Time.Unix() > 0 { // it is zero if no entry is kept
		written = fmt.Sprintf(", written %s (%s ago)", r.Time.Format(time.RFC3339), time.Since(r.Time).Round(time.Second))
	}
	fmt.Fprintf(c.Out, "%s ends at term %d, index %d%s.\n", what, r.Term, r.Index, written)
	if from != "" {
		fmt.Fprint(c.Out, "All changes made after the snapshot will be lost.\n")
	} else if len(r.Lost) > 0 {
		fmt.Fprintf(c.Out, "Later writes acknowledged by %s will be lost. If their disks are readable, compare `supnode raft "+
			"last` first.\n", nodeList(r.Lost))
	}
	if len(r.Lost) > 0 {
		fmt.Fprintf(c.Out, "%s must be stopped and never restarted with the old data.\n", nodeList(r.Lost))
	}
	fmt.Fprint(c.Out, "First stop supnode on unreachable hosts that may run commands with on_disconnect: keep, or they could run twice.\n")
	fmt.Fprintf(c.Out, "All children will stop. They restart %s after this server starts, once the old cluster's leases "+
		"have expired.\n", r.Settled.Round(time.Second))
}

// confirm prompts for confirmation.
func (c *command) confirm() bool {
	fmt.Fprint(c.Out, "Type yes to continue: ")
	line, _ := bufio.NewReader(c.In).ReadString('\n')
	return strings.TrimSpace(line) == "yes"
}

func nodeList(all []supervisor.NodeName) string { return textutil.List(all) }
