package admission

import (
	"context"
	"errors"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/manifest/envfile"
	"github.com/supnode/supnode/node/internal/peers"
	sup "github.com/supnode/supnode/supervisor"
)

// MethodEnvComment searches environment files on a node for a comment after a value: []string → EnvComment.
const MethodEnvComment = "env_comment"

const (
	envSearchTimeout = time.Second
	// maxEnvSearches limits the concurrent searches on a node, each of which may block on a file system.
	maxEnvSearches = 8
	maxEnvPaths    = 16
)

// EnvComment is the place of a comment after a value. Line is 0 if there is none.
type EnvComment struct {
	Path string       `cbor:"1,keyasint,omitempty"`
	Line int          `cbor:"2,keyasint,omitempty"`
	Node sup.NodeName `cbor:"-"`
}

// EnvFiles searches the environment files of commands, which only their nodes have.
type EnvFiles struct {
	peers    *peers.Client
	searches chan struct{}
}

// NewEnvFiles returns the EnvFiles of a node.
func NewEnvFiles(p *peers.Client) *EnvFiles {
	return &EnvFiles{peers: p, searches: make(chan struct{}, maxEnvSearches)}
}

// Serve serves MethodEnvComment. It leaves a file that it cannot read to the preflight check.
func (e *EnvFiles) Serve(_ context.Context, _ sup.NodeName, paths []string) (any, error) {
	select {
	case e.searches <- struct{}{}:
		defer func() { <-e.searches }()
	default:
		return nil, errors.New("too many environment files are being read")
	}
	for _, path := range paths[:min(len(paths), maxEnvPaths)] {
		if line := envfile.InlineCommentInFile(path); line > 0 {
			return EnvComment{Path: path, Line: line}, nil
		}
	}
	return EnvComment{}, nil
}

// FindComment returns the first comment that one of the nodes has. A node that does not answer has none.
func (e *EnvFiles) FindComment(ctx context.Context, nodes []*fsm.Node, paths []string) (EnvComment, bool) {
	ctx, cancel := context.WithTimeout(ctx, e.peers.Port.Timeout(envSearchTimeout))
	defer cancel()
	answers := peers.FanOut(nodes, func(n *fsm.Node) (found EnvComment) {
		if e.peers.Port.Call(ctx, n.Addr, n.Name, MethodEnvComment, paths, &found) != nil {
			return EnvComment{}
		}
		found.Node = n.Name
		return found
	})
	for _, found := range answers {
		if found.Line > 0 {
			return found, true
		}
	}
	return EnvComment{}, false
}
