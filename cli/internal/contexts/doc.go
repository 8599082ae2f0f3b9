// Package contexts stores the command line's saved connections to clusters, and decides which
// connection a command uses.
//
// With several addresses, a command uses the first one that works, for as long as it does. If that
// node accepts connections but does not respond, a read is also sent to the other addresses after 1 s.
// A write, a download or a read that fails there waits 6 s or more for the silent node.
//
// The first context that you save becomes current, unless a node has run from
// /etc/supnode/supnode.yaml on this machine. After that, only "context use" changes the current
// context, and removing it returns to local. "supnode dev" neither uses nor changes it. On a host that
// init set up, local means the node's socket /run/supnode/admin.sock for users who may connect to it,
// such as root, unless they give a token.
package contexts
