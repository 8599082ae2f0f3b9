package admission

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format/feature"
	"github.com/supnode/supnode/internal/manifest/warning"
	sup "github.com/supnode/supnode/supervisor"
)

// couldMissData reports whether a worker reads a host path, and its manifest says nothing about where it runs.
func (d declaration) couldMissData() bool {
	return !d.hasSelector && !d.selector.Pinned() && !d.spec.PerNode && len(d.spec.ReadHostData()) > 0 && !d.spec.HasNamedVolume()
}

// placeReaders keeps each container that reads a host path on the node of the app's container that writes to it.
// On another node, it would find an empty directory and report no error.
func (r *candidate) placeReaders(ctx context.Context) *sup.Problem {
	if !r.isWritten() || !slices.ContainsFunc(declarations(r.Spec), declaration.couldMissData) {
		return nil
	}
	var records bool
	r.View(func(s *fsm.State) { records = feature.CommandDefaults.In(s.Version()) })
	if !records {
		return nil
	}
	spec := r.Spec.Clone()
	all := declarations(&spec)
	writers := all
	if r.Kind == fsm.IntentAdd {
		writers = slices.Concat(all, slices.SortedFunc(maps.Values(r.deployed()), compareKeys))
	}
	writers = slices.DeleteFunc(slices.Clone(writers), func(d declaration) bool { return !d.writesOnOneNode() })
	placed := map[sup.Key]sup.NodeName{} // the replicas of a set have one key
	for _, d := range all {
		if !d.couldMissData() {
			continue
		}
		node, isPlaced := placed[d.key]
		for _, writer := range writers {
			if isPlaced || !feedsReader(writer, d) {
				continue
			}
			at := r.settleWriter(ctx, writer)
			if at != "" && node != "" && at != node {
				return refuseReader(d, writer, at, "it also reads a path that is written on "+string(node))
			}
			if why := r.whyReaderCannotFollow(d, at); at != "" && why != "" {
				return refuseReader(d, writer, at, why)
			}
			node = cmp.Or(node, at)
		}
		if placed[d.key] = node; node != "" {
			d.spec.Imply(func(i *sup.Implied) { i.Node = node })
		}
		if node != "" && !isPlaced {
			r.warnOfLostFailover(d, node)
		}
	}
	r.setSpec(spec)
	return nil
}

// warnOfLostFailover names a reader that has had other nodes, or has replicas, when it is first tied to one node.
func (r *candidate) warnOfLostFailover(d declaration, node sup.NodeName) {
	was, isDeployed := r.deployed()[d.key]
	if r.mode != Submit && (isDeployed && !was.selector.Pinned() || !isDeployed && d.replicated) {
		r.warn(warning.Placement, fmt.Sprintf("%s runs only on %s, where the app writes to a host path that it reads; "+
			"if every node has the same files there, as with NFS, add %s", d, node, sharedPathsOf(d)))
	}
}

// sharedPathsOf returns the line of a manifest that frees a reader.
func sharedPathsOf(d declaration) string {
	return fmt.Sprintf("`shared_paths: [%.1000s]`", strings.Join(slices.Concat(d.spec.SharedPaths, d.spec.ReadHostData()), ", "))
}

func (d declaration) writesOnOneNode() bool {
	return len(d.spec.HostData()) > 0 && !d.spec.OneOff && !d.spec.PerNode && (d.selector.Pinned() || d.spec.HasNamedVolume())
}

// feedsReader reports whether a worker writes to a host path that the reader mounts.
func feedsReader(writer, reader declaration) bool {
	return slices.ContainsFunc(writer.spec.HostData(), func(written string) bool {
		return overlapsAny(written, reader.spec.ReadHostData())
	})
}

// settleWriter returns the node of a writer. If its volumes have no node yet, it chooses one and pins the writer to
// it, which lasts until the next apply.
func (r *candidate) settleWriter(ctx context.Context, writer declaration) (node sup.NodeName) {
	writer.selector = *cmp.Or(writer.spec.OwnSelector(), &writer.selector) // an earlier reader may have settled it
	r.View(func(s *fsm.State) { node = nodeOf(s, writer) })
	if node != "" || r.Kind == fsm.IntentAdd {
		return node
	}
	if node = r.nodeWithVolumes(); node == "" || writer.hasSelector { // a project keeps its volumes together
		node = r.chooseNode(ctx, writer, "")
	}
	writer.spec.Imply(func(i *sup.Implied) { i.Node = node })
	return node
}

// whyReaderCannotFollow explains why a reader cannot be tied to a node without a word from the user, or returns "".
// A copy that runs elsewhere would not restart for that, and may rely on storage that the nodes share.
func (r *candidate) whyReaderCannotFollow(d declaration, node sup.NodeName) (why string) {
	if r.Made {
		return "the children of its template can run on any node"
	}
	was, isDeployed := r.deployed()[d.key]
	isStillRead := func(read string) bool { return overlapsAny(read, d.spec.ReadHostData()) }
	if !isDeployed || !slices.ContainsFunc(was.spec.ReadHostData(), isStillRead) {
		return ""
	}
	r.View(func(s *fsm.State) {
		for _, c := range append(s.Replicas(d.key), s.Child(d.key)) {
			if c != nil && c.Node != "" && c.Node != node {
				why = "it runs on " + string(c.Node)
			}
		}
	})
	return why
}

func refuseReader(d, writer declaration, node sup.NodeName, why string) *sup.Problem {
	return refuse(d.key, fmt.Sprintf("%s reads a host path to which %s writes on %s, but %s; to run it beside its data, add "+
		"`selector: {node: %[3]s}`, or if every node has the same files there, as with NFS, add %[5]s",
		d, writer, node, why, sharedPathsOf(d)))
}
