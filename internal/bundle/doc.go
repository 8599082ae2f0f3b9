// Package bundle packs, verifies, stores and unpacks bundles: the trees of files that commands run
// from (docs/guides/exec.md).
//
// A bundle travels and is stored as a tar archive, optionally compressed with zstd or gzip. Its
// digest covers names, contents, the executable bit and link targets, but not the order of entries,
// times, owners or compression. Every function that reads an archive validates it in full.
//
// # Contents and lifetime
//
// Owners, times and setuid bits are dropped. A symbolic link must stay in the bundle or be absolute.
// An upload is refused if it contains a .env file, a private key, a credentials file, or a file that
// others cannot read while the rest have a wider mode.
//
// A rollout waits for the nodes to unpack the new bundle. Nodes that are down or join later catch up
// in the background, so a failover normally needs no download.
//
// The servers keep a bundle in DATA_DIR/bundles while a child or a revision in the history refers to
// it, and for at least an hour after it was last uploaded or applied. Starting a node begins that hour
// again, but a restart in place does not. Nodes keep the unpacked files of the current and the
// previous revision while they have room.
//
// Nodes replace damaged archives, and restore unpacked files that are missing or empty before each
// start. They do not notice other edits to unpacked files.
package bundle
