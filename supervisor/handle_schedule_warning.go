package supervisor

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/supnode/supnode/internal/api/notice"
)

// warnOfUnrunnableSchedules warns once for each scheduled behavior of o that cannot run. Unlike other children, it
// has no first start that would fail the request.
func (h *Handle) warnOfUnrunnableSchedules(ctx context.Context, o Options) {
	sink := notice.Of(h.at)
	cluster, listsNodes := h.at.(interface {
		Nodes(context.Context) ([]NodeInfo, error)
	})
	if sink == nil || !listsNodes {
		return
	}
	readNodes := sync.OnceValues(func() ([]NodeInfo, error) {
		ctx, cancel := context.WithTimeout(ctx, compareTimeout)
		defer cancel()
		return cluster.Nodes(ctx)
	})
	for k, c := range o.Workers(h.name, DeclaredWorkers) {
		if c.Schedule == nil || c.Behavior == "" || c.Behavior == ExecBehavior {
			continue
		}
		if !sink.First(fmt.Sprintf("%s %q %s", k, c.Behavior, c.Args)) { // a program may call Ensure for every request
			continue
		}
		if sink.CheckArgs != nil { // the cluster may not know this node yet
			registered, err := sink.CheckArgs(c.Behavior, c.Args)
			if err != nil {
				sink.Warn("the runs of a scheduled child will fail in this program; correct its arguments",
					"child", k.String(), "error", err)
			}
			if registered {
				continue
			}
		}
		nodes, err := readNodes()
		hasBehavior := func(n NodeInfo) bool { return slices.Contains(n.Behaviors, c.Behavior) }
		if err == nil && !slices.ContainsFunc(nodes, hasBehavior) {
			sink.Warn("a scheduled child cannot run until a node registers its behavior", "child", k.String(), "behavior", c.Behavior)
		}
	}
}
