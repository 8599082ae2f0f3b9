// Package cli is an implementation detail: the supnode command. It starts nodes from config files and
// manages a cluster through its HTTP API. To build the same command with your own behaviors, call
// supnode.Main.
//
// The exit status is 0 on success, 1 if the request failed or the cluster was unreachable, and 2
// for a usage error or an invalid file.
package cli
