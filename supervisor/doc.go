// Package supervisor defines supervisors and their children, and provides the [Handle] through which
// programs manage them. Most programs need only these names:
//
//   - [Ensure] starts a supervisor from [Options] unless it is running, and keeps its saved state. [Find]
//     returns an existing one. [Start] begins a new one, and fails if that would delete saved state.
//   - [Handle] starts, stops and lists its children, and [Handle.Wait] tells when it has given up.
//   - [ChildSpec] describes a child, with [Args] for its arguments or [ExecArgs] for a command.
//   - [Strategy] and [Restart] decide what restarts after an exit.
//   - [Selector] chooses a node, and [Selectors] registers custom rules.
//   - [Event] reports a change, such as a restart.
//   - [Problem] is the error of a request that the cluster refuses.
//
// For example:
//
//	pool, err := supervisor.Ensure(ctx, n, supervisor.Options{ // n is a *node.Node
//		Name: "pool", Strategy: supervisor.OneForOne, Selector: supervisor.RoundRobin,
//		Children: []supervisor.ChildSpec{{ID: "w1", Behavior: "pool-worker"}},
//	})
//	ref, err := pool.StartChild(ctx, supervisor.ChildSpec{ID: "w2", Behavior: "pool-worker"})
//	result, err := Process.Call(ctx, ref, task) // a message declared with package actor
//	err = pool.Stop(ctx, supervisor.ReasonShutdown)
//
// A manifest is a [Spec]. It can be decoded from JSON, completed with [Spec.WithDefaults] and checked
// with [Spec.Validate].
//
// # Errors
//
// The cluster reports errors as a [*Problem]. Use errors.As to get the typed error for its code, such
// as [*ChildNotFoundError].
//
// # Supervision rules
//
// The OTP rules are pure functions that package fsm applies to the replicated state. [Restart.OnExit]
// decides whether a child restarts, [Intensity.Count] enforces the restart limit, [Strategy.Reach]
// selects the siblings that restart with it, and [Choose] picks its node. Codes such as S15 refer to
// docs/internals/supervision.md.
package supervisor

// # Add a spec field
//
//  1. Add the field to ChildSpec (supervisor/spec.go) with json, doc, cbor and since tags. Cloning,
//     diffs, size estimates, the schema and the reference follow from the struct. A change of the
//     field restarts the child, unless it is tagged change:"set". Sub-supervisors refuse it, unless it
//     is tagged sub:"true". Choose a CBOR key that the struct has never used, and set since to the
//     value of format.Version.
//  2. Declare it with the same name, type and since tag in ChildInfo (supervisor/views.go); Shown
//     copies it.
//  3. Validate it, starting from validator.worker (supervisor/validate.go). If a scheduled child
//     cannot have it, also refuse it in supervisor/schedule.go.
//  4. Make it take effect. A cluster below the version in since refuses the field by itself.
//  5. Print it in "supnode children show" (cli/internal/describe/child.go), and give it a value in
//     childSamples (cli/fields_test.go).
//  6. Add it to a section in admin/manifest_reference_test.go. The field becomes a flag of "supnode
//     run", so also add that flag to flagGroups (cli/help.go).
//  7. Generate it in the combined property test (addFeature in fsm/combined_test.go), which fails in
//     the integration tier until you do.
//  8. Describe its rule in the reference and the changelog. If it restarts nothing, list it in the
//     rollout rules.
//  9. Regenerate the derived files.
//
// To visit the workers of a manifest, use Spec.Workers. To visit the specs in the replicated state,
// use the iterator in fsm/state_specs.go.
//
// # Add a field that only commands have
//
// A spec stores its command as JSON, which only supervisor/command.go reads.
//
//  1. Add the field to ExecArgs (supervisor/exec.go) with json, doc and since tags, and to FlatCommand
//     (supervisor/flat.go), so that a manifest can write it next to command.
//  2. If it can hold a password, hide it from viewers in redactCommand (supervisor/discreet.go).
//     Validate it in execValues. If it requires image, list and validate it in execContainer
//     (supervisor/container.go) instead.
//  3. Make it take effect in node/internal/guardian: For a process, add it to wire.Spawn, which is the
//     message that the node sends to the guardian. Fill it in Program.prepare (program_request.go),
//     and apply it in internal/daemon/fork.go. umask is a short example. Give the field in wire.Spawn
//     a since tag too. After a restart in place, the guardian can be older than the node, which then
//     refuses to start a command that sets the field. For a container, add it to Podman's arguments
//     (internal/container/podman/container.go at the top level), and to the Compose converter
//     (cli/internal/compose/service.go) if Compose has it. shm_size is a short example. Also move its
//     Compose key to a Converted list in cli/internal/compose/keys/keys.go.
//  4. Add it to a section in admin/manifest_reference_test.go. Add its flag to flagGroups
//     (cli/help.go), and an example with the expected value to TestEachFieldOfCommandHasFlags
//     (cli/fieldflags_test.go).
//  5. Generate it in the combined property test, as fsm/combined_containers_test.go does. No test
//     notices if you omit this step.
//  6. Describe it in the changelog, and regenerate the derived files.
//
// # Add a selector
//
// These steps add a kind without a parameter. An application needs none of them to register a custom
// selector.
//
//  1. Add its name to Simple (internal/manifest/selectorkind). Decoding, validation, the schema and
//     the help texts follow from that list.
//  2. In supervisor/selector.go, add its constant and its variable. Name it in SelectorForms
//     (internal/api/phrase), and update the two messages that quote that constant in
//     internal/manifest/yamlfile/file_test.go.
//     Give the kind a field with a since tag in Held, also for its use as a fallback, so that an older
//     cluster refuses it.
//  3. Implement it in supervisor/choose.go, with a test in rules_test.go. If it needs more facts about
//     the nodes, supply them in node/internal/leader/placer.go and placement.go. spread is the
//     example, and also has a rule for rebalancing in fsm/view_rebalance_sets.go.
//  4. Generate it in fsm/generator_requests_test.go and node/internal/sim/clients.go.
//  5. Describe it in the reference, the Go guide and the changelog, and regenerate the derived files.
