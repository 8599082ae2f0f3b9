package machine

import (
	"os"
	"path/filepath"
)

// Tests and the programs that they start must not see or change the user's saved contexts. Nothing
// can be read or created in this directory, so a test that needs contexts has to set its own. A
// process that a test started keeps the test's setting.
func init() {
	if os.Getenv("SUPNODE_TEST_CONFIG_DIR_SET") == "" {
		os.Setenv("SUPNODE_TEST_CONFIG_DIR_SET", "1")
		os.Setenv("SUPNODE_CONFIG_DIR", filepath.Join(os.DevNull, "supnode"))
		os.Unsetenv("SUPNODE_CONTEXT")
	}
}
