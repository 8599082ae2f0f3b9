package harness

import "path/filepath"

// Unpack extracts a fixture, which is a compressed tar archive of the directory of an earlier cluster,
// and lets the named nodes adopt their data. Call it before they start.
func (c *Cluster) Unpack(fixture string, nodes ...string) {
	c.Helper()
	path, err := filepath.Abs(fixture)
	c.Must(err)
	if out, err := c.sh(`tar -xzpof "$1"`, path); err != nil {
		c.Fatalf("unpack %s: %v\n%s", fixture, err, out)
	}
	for _, name := range nodes {
		c.CLI("node", "adopt", c.Node(name).Data) // it was copied to another disk
	}
}
