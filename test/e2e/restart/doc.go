// Package restart tests restarts in place with real processes.
package restart
