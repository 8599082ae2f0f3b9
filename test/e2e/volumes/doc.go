// Package volumes tests named volumes with commands on whole clusters. Package containers tests them with
// containers.
package volumes
