// Package e2e is an implementation detail that tests features on clusters of real processes. The
// prefix of a file names its subject:
//
//   - stories: the rules of docs/internals/supervision.md, checked against the children's journals.
//     A command counts as started before it writes anything, so start order is checked by
//     incarnation number, and stop order by exit time.
//   - handover: drains and graceful leaves. No child may be lost, count as crashed, or be down for
//     longer than its own stop and start.
//   - outage: on_disconnect: keep and cluster shutdown.
//   - restart: restarts in place.
//   - secrets: the delivery and encryption of secrets, files and bundles.
//   - servers: adding, removing and replacing servers under load, while the leader is killed.
//   - volumes: named volumes of commands.
//
// The subjects share one package, so that one binary is linked and their tests wait in parallel.
// Faulty environments are tested in package edges, and containers in package containers.
package e2e
