// Package rollout follows a change to a supervisor from the client. It shows the progress, runs
// rolling restarts, and reports children that exit soon after they start.
package rollout
