package supervisor_test

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// A program gets a supervisor handle from its node. See package supnode for runnable examples.
func ExampleEnsure() {
	work := func(ctx context.Context, n sup.Cluster) error { // n is a *node.Node
		pool, err := sup.Ensure(ctx, n, sup.Options{
			Name: "pool", Strategy: sup.OneForOne, Selector: sup.RoundRobin,
			Intensity: &sup.Intensity{MaxRestarts: 10, Within: sup.Of(time.Minute)},
			Children:  []sup.ChildSpec{{ID: "w1", Behavior: "pool-worker", Args: sup.Args(map[string]int{"size": 10})}},
		})
		var failed *sup.InitFailedError
		if errors.As(err, &failed) {
			return fmt.Errorf("%s does not start on %s: %s", failed.Child, failed.Node, failed.Reason)
		} else if err != nil {
			return err
		}
		ref, err := pool.StartChild(ctx, sup.ChildSpec{ID: "w2", Behavior: "pool-worker"})
		if err != nil {
			return err
		}
		fmt.Println(ref) // Process.Call(ctx, ref, task), with a message of package actor
		return pool.Stop(ctx, sup.ReasonShutdown)
	}
	_ = work
}

// An e-mail address is not a valid ID, but its hash is. The child gets the address itself as an argument.
func ExampleHandle_GetOrStart() {
	keyOf := func(email string) sup.ChildID {
		sum := sha256.Sum256([]byte(strings.ToLower(email)))
		return sup.ChildID(hex.EncodeToString(sum[:16]))
	}
	account := func(ctx context.Context, accounts *sup.Handle, email string) (sup.Ref, error) {
		return accounts.GetOrStart(ctx, keyOf(email), email)
	}
	_ = account
	fmt.Println(keyOf("Alice@example.com"), keyOf("Alice@example.com").Valid())
	// Output: ff8d9819fc0e12bf0d24892e45987e24 true
}

func ExampleSpec_Validate() {
	var spec sup.Spec
	manifest := `{"name": "pool", "children": [{"id": "w1", "behavior": "exec", "args": [{"comand": "/bin/sleep"}]}]}`
	if err := json.Unmarshal([]byte(manifest), &spec); err != nil {
		fmt.Println(err)
	}
	for _, e := range spec.WithDefaults().Validate() {
		message, _, _ := strings.Cut(e.Message, ";") // the rest lists the valid fields
		fmt.Println(e.Location, "-", message)
	}
	// Output:
	// children[0].args[0].comand - unknown field "comand"
	// children[0].args[0].command - exec needs a command, such as "/bin/sleep"
}

func ExampleProblem_Unwrap() {
	var err error = &sup.Problem{Code: sup.CodeMaxRestartsExceeded, Supervisor: "pool", MaxRestarts: 3, Within: 5e9}
	var exceeded *sup.MaxRestartsExceededError
	if errors.As(err, &exceeded) {
		fmt.Println(exceeded.MaxRestarts, "restarts within", exceeded.Within)
	}
	// Output: 3 restarts within 5s
}
