// Package volumes keeps the named volumes of commands (docs/guides/volumes.md).
//
// The state binds each name to one copy, a directory on one node. A copy is staged and synced, then
// bound, then renamed, so a crash at any point leaves either no binding or a complete copy. Before each
// start, the child's node asks the leader, which surveys the copies on all live nodes and commits
// fsm.OpenVolumes. Nothing about copies is cached, so a restored or rebuilt cluster needs no other path.
// The leader also surveys whenever a node registers, so that replaced copies are retired without a start.
package volumes

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/peers"
	sup "github.com/supnode/supnode/supervisor"
)

// methodSurvey gives a node the records of a supervisor's volumes, and asks for its copies:
// surveyRequest → surveyReply.
const methodSurvey = "volume.survey"

type surveyRequest struct {
	Supervisor sup.Name     `cbor:"1,keyasint,omitempty"` // empty for all
	Volumes    []fsm.Volume `cbor:"2,keyasint,omitempty"`
}

type surveyReply struct {
	Copies  []localCopy `cbor:"1,keyasint,omitempty"`
	Failure string      `cbor:"2,keyasint,omitempty"` // why the list may be incomplete
	Others  []localCopy `cbor:"3,keyasint,omitempty"` // those in the directories of other nodes
}

// Node is the service's view of the local node.
type Node interface {
	// OpenVolumes and ListVolumes call the methods of Leader.
	OpenVolumes(context.Context, OpenRequest) (OpenReply, error)
	ListVolumes(context.Context, ListRequest) ([]sup.VolumeInfo, error)
	BindVolume(context.Context, fsm.Volume) error

	IsServer(sup.NodeName) bool
	Authorize(ctx context.Context, from sup.NodeName, needs sup.Role) error
	NodeAddr(context.Context, sup.NodeName) (string, error)
	IssueTicket(owner sup.NodeName, serve func(net.Conn)) (string, error)
}

// Service is the volume service of one node.
type Service struct {
	node  Node
	peers *peers.Client
	log   hclog.Logger
	store *store
}

// New returns a Service. root is exec.volumes, or "" if the node holds no volumes.
func New(node Node, root string, p *peers.Client, log hclog.Logger) *Service {
	return &Service{node, p, log, newStore(root, p.Name)}
}

func newStore(root string, node sup.NodeName) *store {
	return &store{root: root, node: node, dirty: make(chan struct{}, 1), seen: map[sup.Key]uint64{}}
}

// Serve registers the RPC handlers.
func (s *Service) Serve() {
	peers.Handle(s.peers.Port, methodSurvey, func(_ context.Context, from sup.NodeName, q surveyRequest) (any, error) {
		if !s.node.IsServer(from) {
			return nil, fmt.Errorf("node %s is not a server known to node %s", from, s.peers.Name)
		}
		return s.store.survey(q), nil
	})
	peers.Handle(s.peers.Port, methodCopy, func(ctx context.Context, from sup.NodeName, q copyRequest) (any, error) {
		if err := s.node.Authorize(ctx, from, sup.RoleAdmin); err != nil {
			return nil, err
		}
		ticket, err := s.serveCopy(from, q)
		return ticket, s.localProblem(err)
	})
}

func (s *store) survey(q surveyRequest) (reply surveyReply) {
	err := s.check()
	if errors.Is(err, errDisabled) {
		return reply
	} else if err == nil {
		for _, v := range q.Volumes {
			_, failed := s.follow(v, override{})
			err = errors.Join(err, failed)
		}
		copies, failed := s.list(q.Supervisor)
		reply.Copies, reply.Others, err = copies, s.listOthers(q.Supervisor), errors.Join(err, failed)
	}
	if err != nil {
		reply.Failure = fsm.KeptText(err.Error())
	}
	return reply
}

// Run deletes discarded copies until ctx is done.
func (s *Service) Run(ctx context.Context) {
	for s.store.root != "" {
		if err := s.store.emptyTrash(); err != nil {
			s.log.Warn("cannot delete a discarded copy of a volume", "error", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-s.store.dirty:
		}
	}
}

// localProblem turns a failure of this node into an error that can be sent to a client.
func (s *Service) localProblem(err error) error {
	if p := (*sup.Problem)(nil); err == nil || errors.As(err, &p) {
		return err
	}
	return conflict("node %s: %s", s.peers.Name, err)
}

func conflict(format string, args ...any) error {
	return &sup.Problem{Code: sup.CodeConflict, Detail: fmt.Sprintf(format, args...)}
}
