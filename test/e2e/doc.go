// Package stories tests the rules of docs/reference/supervision.md over HTTP, with real processes on three
// nodes. Starts and stops are read from the children's journals.
//
// A command counts as started before it writes anything, so start order is checked by incarnation
// number, and stop order by exit time.
package e2e
