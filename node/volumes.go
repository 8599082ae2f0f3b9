package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/feature"
	"github.com/supnode/supnode/node/internal/volumes"
	"github.com/supnode/supnode/node/leader"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// The leader's part of package volumes.
var (
	openVolumesRPC = leaderRPC[volumes.OpenRequest, volumes.OpenReply]{"volume.open",
		func(s *server, ctx context.Context, q volumes.OpenRequest) (volumes.OpenReply, error) {
			return s.volumes.Open(ctx, q)
		}}
	volumesRPC = leaderRPC[volumes.ListRequest, []sup.VolumeInfo]{"volume.list",
		func(s *server, ctx context.Context, q volumes.ListRequest) ([]sup.VolumeInfo, error) {
			return s.volumes.List(ctx, q)
		}}
)

// Volumes lists the named volumes (docs/guides/volumes.md). In the other methods, a volume's key consists of
// its top-level supervisor and its name.
func (n *Node) Volumes(ctx context.Context) ([]sup.VolumeInfo, error) {
	return adapter{n}.ListVolumes(ctx, volumes.ListRequest{})
}

// BindVolume makes an existing copy of a volume the current one, and retires the others.
func (n *Node) BindVolume(ctx context.Context, volume sup.Key, copyID string) (sup.VolumeInfo, error) {
	return n.volumes.Bind(ctx, volume, copyID)
}

// RemoveVolume deletes a copy of a volume. If that is the bound copy and cannot be reached, it drops only
// the binding and returns the copy's node.
func (n *Node) RemoveVolume(ctx context.Context, volume sup.Key, copyID string) (remaining sup.NodeName, err error) {
	return n.volumes.Remove(ctx, volume, copyID)
}

// ExportVolume checks that no user of a volume is placed, and returns a function that writes the volume as a
// tar archive. That function fails, and leaves the archive truncated, if a user starts meanwhile.
func (n *Node) ExportVolume(ctx context.Context, volume sup.Key) (write func(io.Writer) error, err error) {
	return n.volumes.Export(ctx, volume)
}

// ImportVolume makes a tar archive the current copy of a volume on a node, and retires the other copies.
// disowned is set if the node could not keep the files' owners because it does not run as root.
func (n *Node) ImportVolume(ctx context.Context, volume sup.Key, to sup.NodeName, archive io.Reader) (_ sup.VolumeInfo, disowned bool, err error) {
	return n.volumes.Import(ctx, volume, to, archive)
}

// MoveVolume exports a volume and imports it on another node.
func (n *Node) MoveVolume(ctx context.Context, volume sup.Key, to sup.NodeName) (_ sup.VolumeInfo, disowned bool, err error) {
	return n.volumes.Move(ctx, volume, to)
}

// serveVolumes creates the volume service and runs it until ctx is done.
func (n *Node) serveVolumes(ctx context.Context) {
	root := ""
	if n.cfg.Exec.Enabled && n.cfg.Exec.Volumes != "" {
		root, _ = filepath.Abs(n.cfg.Exec.Volumes) // validated
	}
	n.volumes = volumes.New(volumeNode{adapter{n}}, root, n.peers, n.log.Named("volumes"))
	n.volumes.Serve()
	openVolumesRPC.serve(n, func(_ context.Context, from sup.NodeName, q volumes.OpenRequest) error {
		if q.Node != from {
			return fmt.Errorf("node %s asked for the volumes of a child on node %s", from, q.Node)
		}
		return nil
	})
	volumesRPC.serve(n, func(ctx context.Context, from sup.NodeName, _ volumes.ListRequest) error {
		return n.authorize(ctx, from, sup.RoleViewer)
	})
	n.tasks.Go(func() { n.volumes.Run(ctx) })
}

func (v *validation) volumes() {
	if v.Exec.Volumes == "" {
		return
	}
	root, err := filepath.Abs(v.Exec.Volumes)
	data, _ := filepath.Abs(v.DataDir)
	if err != nil {
		v.wrong("exec.volumes", "%s", err)
	} else if inside, err := filepath.Rel(data, root); err == nil && filepath.IsLocal(inside) {
		v.wrong("exec.volumes", "%s is inside node.data_dir, which some repairs empty; choose another directory", root)
	}
}

func (a adapter) ListVolumes(ctx context.Context, q volumes.ListRequest) ([]sup.VolumeInfo, error) {
	return volumesRPC.callFor(ctx, a.Node, feature.Volumes, "named volumes", q)
}

// volumeNode implements volumes.Node.
type volumeNode struct{ adapter }

func (a volumeNode) Authorize(ctx context.Context, from sup.NodeName, needs sup.Role) error {
	return a.AuthorizeStrictly(ctx, from, needs)
}

func (a volumeNode) OpenVolumes(ctx context.Context, q volumes.OpenRequest) (volumes.OpenReply, error) {
	return openVolumesRPC.call(ctx, a.Node, q)
}

func (a volumeNode) BindVolume(ctx context.Context, v fsm.Volume) error {
	_, err := a.Do(ctx, fsm.Command{BindVolume: &fsm.BindVolume{Volume: v}}, "")
	return err
}

// volumeCluster implements volumes.Cluster.
type volumeCluster struct{ bundleCluster }

func (c volumeCluster) Propose(ctx context.Context, cmd fsm.Command) (bool, error) {
	lead := c.election.Leadership()
	if lead == nil {
		return false, c.node.router.NotLeader()
	}
	if err := c.checkVersion(cmd); err != nil {
		return false, err
	}
	res, err := lead.Driver.Ask(ctx, cmd)
	if errors.Is(err, leader.ErrOver) {
		return false, fmt.Errorf("%w: %w", rpc.ErrOutcomeUnknown, err)
	} else if err != nil {
		return false, err
	}
	return res.Status == fsm.OK, orNil(res.Problem)
}
