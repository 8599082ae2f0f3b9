package cli

import (
	"runtime/debug"
	"testing"
)

func TestEmbeddedVersionIsSupnodeVersion(t *testing.T) {
	t.Parallel()
	own := func(v string) debug.Module { return debug.Module{Path: module, Version: v} }
	dep := own("v1.2.0")
	fork := own("v1.2.0")
	fork.Replace = &debug.Module{Path: "example.org/fork", Version: "v1.2.1"}
	for want, info := range map[string]*debug.BuildInfo{
		"v1.3.0": {Main: own("v1.3.0")},
		"devel":  {Main: own("(devel)")},
		"v1.2.0": {Main: debug.Module{Path: "example.org/app", Version: "v9.0.0"}, Deps: []*debug.Module{{Path: "x", Version: "v3"}, &dep}},
		"v1.2.1": {Main: debug.Module{Path: "example.org/app"}, Deps: []*debug.Module{&fork}},
	} {
		if got := versionIn(info); got != want {
			t.Errorf("%v: %s, want %s", info, got, want)
		}
	}
}
