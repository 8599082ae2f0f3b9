// Package traffic groups the packages that carry application traffic: published ports, routes, the
// certificates of routes, and the proxy process that serves them.
package traffic
