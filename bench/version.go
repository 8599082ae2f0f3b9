package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/supnode/supnode/bench/report"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/journal"
)

// version is a build of supnode and the samples measured with it.
type version struct {
	name      string
	supnode   string // path of the supnode binary
	actorNode string // path of actornode; empty means this program
	loadgen   string // path of the load generator, which simulates agents of this version
	samples   map[*metric][]float64
}

func newVersion(name string) *version { return &version{name: name, samples: map[*metric][]float64{}} }

func (v *version) add(m *metric, x float64) { v.samples[m] = append(v.samples[m], x) }

func (v *version) time(m *metric, durations ...time.Duration) {
	for _, d := range durations {
		v.add(m, d.Seconds())
	}
}

// count adds to a total, so that a median cannot hide a failure.
func (v *version) count(m *metric, n int) {
	if v.samples[m] == nil {
		v.add(m, 0)
	}
	v.samples[m][0] += float64(n)
}

// summary returns nil if v is nil or m was not measured.
func (v *version) summary(m *metric) *report.Summary {
	if v == nil {
		return nil
	}
	return report.Summarize(v.samples[m])
}

// build builds the programs that the selected goals need.
func (b *bench) build(ctx context.Context) (err error) {
	if b.release != nil {
		if b.release.actorNode, err = buildReleasedActorNode(ctx, b.dir); err != nil {
			return fmt.Errorf("%w (-release=false skips the comparison)", err)
		}
		// This program links more packages, whose heap would shift the garbage collections of one version.
		b.current.actorNode = filepath.Join(b.dir, "actornode")
		if err := buildProgram(ctx, ".", actorNodePackage, b.current.actorNode); err != nil {
			return err
		}
	}
	recovery := b.selected("recovery recovery-starts recovery-headroom")
	if recovery {
		b.slowStart = filepath.Join(b.dir, "slowstart")
		if err := buildProgram(ctx, ".", "./bench/slowstart", b.slowStart); err != nil {
			return err
		}
	}
	if !recovery && !b.selected("apps commands nomad nomad-start app silence short-lease schedules bundles in-place") {
		return nil
	}
	if b.child, err = journal.Build(b.dir); err == nil && b.current.supnode == "" {
		b.current.supnode, err = cluster.Build(b.dir, false)
	}
	if err == nil && b.release != nil {
		b.release.supnode, err = lastRelease.Build(b.dir)
	}
	return err
}

// buildReleasedActorNode compiles the last release's own harness. The current one imports internal
// packages, which may have changed since.
func buildReleasedActorNode(ctx context.Context, dir string) (string, error) {
	source, program := filepath.Join(dir, releaseSource), filepath.Join(dir, "released-actornode")
	if err := errors.Join(os.Mkdir(source, 0o755), lastRelease.Extract(source)); err != nil {
		return "", err
	}
	return program, buildProgram(ctx, source, actorNodePackage, program)
}

// buildGenerator builds the load generator of a version on its first use.
func (b *bench) buildGenerator(ctx context.Context, v *version) error {
	if v.loadgen != "" {
		return nil
	}
	source := "."
	if v == b.release {
		source = filepath.Join(b.dir, releaseSource)
	}
	v.loadgen = filepath.Join(b.dir, "loadgen-"+v.name)
	return buildProgram(ctx, source, "./node/internal/loadgen", v.loadgen)
}

const (
	actorNodePackage = "./bench/actors/actornode"
	releaseSource    = "release" // the directory of the last release's source
)

func buildProgram(ctx context.Context, source, pkg, program string) error {
	cmd := exec.CommandContext(ctx, "go", "build", "-C", source, "-trimpath", "-o", program, pkg)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build %s: %w\n%s", filepath.Base(program), err, out)
	}
	return nil
}
