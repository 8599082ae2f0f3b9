// Package actors groups the packages that connect actors to the cluster: locating and monitoring
// them, delivering their messages and saving their checkpoints.
package actors
