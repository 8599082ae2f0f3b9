// Package cli implements the supnode command. It starts nodes from config files and manages a
// cluster through its HTTP API. Use [Program] to build the same command with your own behaviors.
//
// The exit status is 0 on success, 1 if the request failed or the cluster was unreachable, and 2
// for a usage error or an invalid file.
package cli
