// Package images resolves the tags of container images and has nodes pull them before they are needed
// (docs/guides/containers.md).
//
// Nothing about images is replicated except the digests in the specs. As with bundles, the leader asks
// nodes to pull when a request waits for that. Otherwise each node that runs containers polls the
// leader for its plan, pulls what it lacks and removes the rest.
//
// # Pulls and removals
//
// Before anything stops, all eligible nodes pull the image. A pull may take 30 minutes, fails after a
// minute without progress, and does not count towards init_timeout. Nodes that fail or join later
// catch up in the background, and "supnode images list" shows why. They repeat a failed pull after a
// minute, and double that pause up to an hour. After a full disk or a registry's rate limit, the start
// of a child also waits, for at most ten minutes. A request never waits.
//
// A dry run also pulls, on one node. "supnode apply" begins with a dry run and deploys the digests
// that it found. That node gives the image a second tag, supnode-ID, so that the image keeps a name
// when your tag moves. A tag keeps its recorded digest if a rebuild has changed only attestations, and
// the registry still has that digest.
//
// A node pulls an image again if it was pruned, or damaged by a power loss. It syncs each new image to
// disk, and checks all of its files if the pull has reused a layer that the node had not synced
// before. It removes an image that it has pulled an hour after the image has left the current and the
// previous revision. It does not wait that long when a pull needs the room, or while the disk has less
// than twice its reserve free.
//
// A request to pull carries the decrypted pull secret, so the credentials of a registry can reach a
// node that never runs the child.
package images
