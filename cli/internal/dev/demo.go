package dev

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	api "github.com/supnode/supnode/client"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	demoName     = "demo"
	demoChildren = 6
)

// script prints a demo child's identity and then runs forever.
const script = `echo "$SUPNODE_CHILD runs on $SUPNODE_NODE as incarnation $SUPNODE_INCARNATION"; n=0; while :; do n=$((n+1)); echo "tick $n"; sleep 1; done`

// watched precedes the script in chaos mode. It takes a lock, and reports a duplicate and exits if
// the lock is held.
const watched = `exec 9>> "$WITNESS/$SUPNODE_CHILD"
flock -n 9 || { echo "$SUPNODE_CHILD on $SUPNODE_NODE found another copy of itself" | tee -a "$WITNESS/` + twice + `" >&2; exit 99; }
echo "$SUPNODE_INCARNATION on $SUPNODE_NODE" >&9
`

// startDemo starts the demo supervisor unless it exists.
func (c *cluster) startDemo(ctx context.Context, cl *api.Client) error {
	if !c.runsDemo() {
		return nil
	}
	spec := sup.Spec{
		Name: demoName, Strategy: sup.OneForOne, Selector: sup.RoundRobin,
		Intensity: &sup.Intensity{MaxRestarts: 3, Within: sup.Of(5 * time.Second), Exceeded: sup.ExceededWait},
	}
	for i := 1; i <= demoChildren; i++ {
		command := map[string]any{"command": "/bin/sh", "args": []string{"-c", script}}
		if c.chaos != nil {
			command["args"], command["env"] = []string{"-c", watched + script}, map[string]string{"WITNESS": c.chaos.witness}
		}
		arg, err := json.Marshal(command)
		if err != nil {
			return err
		}
		spec.Children = append(spec.Children, sup.ChildSpec{
			ID: sup.ChildID(fmt.Sprintf("w%d", i)), Behavior: sup.ExecBehavior, Args: []json.RawMessage{arg},
		})
	}
	_, err := sup.Start(ctx, cl, spec)
	if errors.As(err, new(*sup.OlderNodesError)) { // the directory holds a cluster that was not upgraded
		spec.Intensity = nil
		_, err = sup.Start(ctx, cl, spec)
	}
	if err != nil && !errors.As(err, new(*sup.DuplicateSupervisorError)) {
		return fmt.Errorf("start the demo supervisor: %w", err)
	}
	return nil
}
