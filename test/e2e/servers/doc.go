// Package servers adds, removes and replaces servers under load, killing the leader during each
// step. No acknowledged start may be lost, and children on surviving nodes must keep running.
package servers
