package dev

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/poll"
	sup "github.com/supnode/supnode/supervisor"
)

// supervisorWait is how long the welcome text waits for an application to start a supervisor.
const supervisorWait = 2 * time.Second

// runsDemo reports whether the demo supervisor is started. Chaos needs it to detect duplicates.
func (c *cluster) runsDemo() bool {
	return runsCommands && (!c.Application && c.Deploy == nil || c.Chaos)
}

// awaitSupervisors returns the application's supervisors, waiting briefly for the first one.
func awaitSupervisors(ctx context.Context, cl *api.Client) (running []sup.Info) {
	ctx, cancel := context.WithTimeout(ctx, supervisorWait)
	defer cancel()
	_ = poll.Until(ctx, func() (bool, error) { // the application may not start any
		all, err := cl.Supervisors(ctx)
		running = slices.DeleteFunc(all, func(s sup.Info) bool { return s.Status != sup.StatusRunning })
		return len(running) > 0, err
	})
	return running
}

// describeApplication lists the program's behaviors and supervisors, and suggests commands.
func (c *cluster) describeApplication(behaviors []string, running []sup.Info) {
	behaviors = slices.DeleteFunc(behaviors, func(b string) bool { return b == sup.ExecBehavior })
	fmt.Fprintln(c.Out)
	if len(behaviors) > 0 {
		fmt.Fprintf(c.Out, "Behaviors of %s: %s\n", filepath.Base(c.Executable), strings.Join(behaviors, ", "))
	}
	for _, s := range running {
		fmt.Fprintf(c.Out, "Supervisor %q is running (%s, children: %d).\n", s.Name, s.Strategy, s.ChildCount)
	}
	fmt.Fprintf(c.Out, "The program's output is in each node's log, such as %s.\n", filepath.Join(c.Dir, c.members[0].name+".log"))
	fmt.Fprintf(c.Out, "\nTry these in another terminal:\n\n")
	name, child := sup.Name("app"), "main"
	if len(running) > 0 {
		name, child = running[0].Name, "CHILD"
	} else if len(behaviors) > 0 {
		fmt.Fprintf(c.Out, "  echo '{name: app, children: [{id: main, behavior: %q}]}' | %s apply -%s\n",
			behaviors[0], c.Command, c.addrFlag())
	}
	fmt.Fprintf(c.Out, "  %s ps%s\n", c.Command, c.addrFlag())
	if len(behaviors) > 0 {
		fmt.Fprintf(c.Out, "  %s children call %s %s MESSAGE [JSON]%s\n", c.Command, name, child, c.addrFlag())
	}
	fmt.Fprintf(c.Out, "\nNodes that exit are restarted after %s. Ctrl-C stops everything.\n\n", restartAfter)
}
