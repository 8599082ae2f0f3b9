// Package deploys is an implementation detail that records what users see when they deploy ordinary
// kinds of app with default settings.
//
// The directory testdata has one table for the current version and one for the last release.
// reasons.txt explains every cell that differs from that release, so that no default changes by accident.
// TestRequestsDuringAMigration adds the requests that overlap with a deploy. TestExitStatuses tries each request
// with workers that crash in known ways; its table is in testdata/statuses.
//
//	go test -tags integration ./test/deploys                             # check a few quick rows
//	go test -tags integration,release -timeout 30m ./test/deploys        # check all rows
//	go test -tags integration ./test/deploys -rows hangs -v              # only some rows, with their output
//	go test -tags integration ./test/deploys -release 24a5fdc1 -update   # record all rows of a release
//	go test -tags integration ./test/deploys -run Django -django 90s     # the guide's files with a real app
package deploys
