// Package outages tests on_disconnect: keep and cluster shutdown with real processes, through the CLI.
package outages
