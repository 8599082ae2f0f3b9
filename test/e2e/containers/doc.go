// Package containers is an implementation detail that tests containers with Podman and a registry.
// Every test runs in its own mount, network and PID namespaces, so it touches neither the host's
// containers nor its network rules.
package containers
