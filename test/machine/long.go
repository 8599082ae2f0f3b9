package machine

import "os"

// Long reports whether long searches and slow end-to-end tests should run. It is an environment
// variable because `go test ./...` rejects a flag that some packages do not define.
func Long() bool { return os.Getenv("SUPNODE_TEST_LONG") != "" }
