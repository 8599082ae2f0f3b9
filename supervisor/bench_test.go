package supervisor

import (
	"fmt"
	"strings"
	"testing"
)

// BenchmarkLargeManifest measures the work of one apply on 10,000 replicas and 1,000 distinct commands.
func BenchmarkLargeManifest(b *testing.B) {
	bundle := Digest(DigestPrefix + strings.Repeat("a", 64))
	manifest := Spec{Children: []ChildSpec{{
		ID: "web", Count: new(MaxCount), Behavior: ExecBehavior, Secrets: map[string]string{"TOKEN": "token"},
		Args: Args(ExecArgs{Image: "web:1", PullSecret: "login", Bundle: bundle}),
	}}}
	for i := range 1000 {
		manifest.Children = append(manifest.Children, ChildSpec{
			ID: ChildID(fmt.Sprint("w", i)), Behavior: ExecBehavior, Args: Args(ExecArgs{Command: "/bin/work", Args: []string{fmt.Sprint(i)}}),
		})
	}
	s, wrong := manifest.Prepared()
	if wrong != nil {
		b.Fatalf("the manifest is invalid: %v", wrong)
	}
	next := s.Clone()
	run := func(name string, work func()) {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				work()
			}
		})
	}
	run("Prepared", func() { manifest.Prepared() })
	run("Bundles", func() { s.Bundles() })
	run("SecretNames", func() { s.SecretNames() })
	run("Images", func() { s.Images() })
	run("Diff", func() { s.Diff(next) })
	run("Shown", func() { s.Children[0].Shown() })
	run("EachChild", func() {
		for _, c := range s.Children[MaxCount:] {
			c.Bundles()
			c.SecretNames()
			c.Images()
		}
	})
}
