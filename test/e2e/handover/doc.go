// Package handover tests drains and graceful leaves with real processes. No child may be lost,
// count as crashed, or be down for longer than its own stop and start.
package handover
