package cli

import (
	"runtime/debug"
	"testing"
)

// A program that embeds supnode reports supnode's version.
func TestVersionFromBuildInfo(t *testing.T) {
	t.Parallel()
	supnode := func(version string) *debug.Module { return &debug.Module{Path: module, Version: version} }
	replaced := func(by debug.Module) *debug.Module {
		return &debug.Module{Path: module, Version: "v1.2.3", Replace: &by}
	}
	theirs := debug.Module{Path: "example.com/shop", Version: "v7.0.0"}
	for _, c := range []struct {
		built debug.BuildInfo
		want  string
	}{
		{debug.BuildInfo{Main: theirs, Deps: []*debug.Module{{Path: "example.com/other", Version: "v0.1.0"}, supnode("v1.2.3")}}, "v1.2.3"},
		{debug.BuildInfo{Main: theirs, Deps: []*debug.Module{replaced(debug.Module{Path: "example.com/fork", Version: "v1.2.4"})}}, "v1.2.4"},
		{debug.BuildInfo{Main: theirs, Deps: []*debug.Module{replaced(debug.Module{Path: "../supnode"})}}, "devel"},
		{debug.BuildInfo{Main: *supnode("v1.3.0")}, "v1.3.0"},
		{debug.BuildInfo{Main: *supnode("(devel)")}, "devel"},
	} {
		if is := versionIn(&c.built); is != c.want {
			t.Errorf("%+v is %s, want %s", c.built, is, c.want)
		}
	}
}
