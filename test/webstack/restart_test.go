//go:build integration

package webstack

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/machine"
)

func TestRestartInPlaceFailsNoRequest(t *testing.T) {
	application := machine.Program(t, "test/program/greeter")
	s := start(t)
	s.supnode("wait shop")
	before := s.incarnations()
	load := s.startLoad(nginxPort, nginxPort, balancerPort, balancerPort)
	defer load.stop()
	load.await("v1", 4, anyNodes)

	// The new binary is an application, which has a behavior that the first lacks.
	binary := filepath.Join(s.dir, "supnode")
	s.check(os.Remove(binary))
	s.check(os.Symlink(application, binary))
	tool := filepath.Join(s.dir, "tool")
	s.check(os.WriteFile(tool, []byte("#!/bin/sh\n"), 0o755))
	for _, node := range []string{"n1", "n2", "n3"} {
		s.edit(node+".yaml", "allow: [/usr/**,", "allow: ["+tool+", /usr/**,")
	}
	t.Log(s.supnode("nodes restart --all"))

	load.await("v1", 4, anyNodes)
	if after := s.incarnations(); !maps.Equal(after, before) {
		t.Errorf("the incarnations were %v and are %v", before, after)
	}
	if nodes := s.supnode("nodes list -o json"); strings.Count(nodes, `"greeter"`) != 3 {
		t.Errorf("not every node runs the new binary:\n%s", nodes)
	}
	s.supnode("run tool --wait -- " + tool)
}
