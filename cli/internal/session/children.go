package session

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"github.com/supnode/supnode/cli/internal/describe"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/stream/console"
	"github.com/supnode/supnode/supervisor"
)

// ChildKey returns the key for the arguments SUP CHILD.
func ChildKey(sup, child string) supervisor.Key {
	return supervisor.Key{Supervisor: supervisor.Name(sup), Child: supervisor.ChildID(child)}
}

// ChildPath returns the API path of a child.
func ChildPath(sup, child string) []string {
	return []string{"v1", "supervisors", sup, "children", child}
}

// IsChildNotFound reports whether err says that a child does not exist.
func IsChildNotFound(err error) bool { return FailedWith(err, supervisor.CodeChildNotFound) }

// OpenConsole starts a program beside a child, or attaches to the child, and returns the connection.
func (s *Session) OpenConsole(ctx context.Context, k supervisor.Key, request console.ExecRequest) (io.ReadWriteCloser, error) {
	cl, err := s.HTTP()
	if err != nil {
		return nil, err
	}
	body, err := json.Marshal(request)
	if err != nil {
		return nil, err
	}
	path := append(ChildPath(string(k.Supervisor), string(k.Child)), "exec")
	return cl.Connect(ctx, httpclient.Request{Method: http.MethodPost, Path: path, Body: body}, console.Protocol)
}

// PrintChild prints the child in a response.
func (s *Session) PrintChild(ans httpclient.Answer) error {
	var ch supervisor.ChildInfo
	if err := ans.Into(&ch); err != nil {
		return err
	}
	return Pairs(s.Out, describe.Child(ch))
}

// PrintChildren lists the children of one supervisor.
func (s *Session) PrintChildren(ctx context.Context, filter api.ChildFilter) error {
	return DisplayList(ctx, s, With((*api.Client).FindChildren, filter), "children", func(all []supervisor.ChildInfo) error {
		if len(all) == 0 {
			s.WarnOfUnknownNode(ctx, filter.Node)
		}
		return Table(s.Out, describe.ChildTable(all))
	})
}

// WarnOfUnknownNode explains a list that is empty because --node names no member.
func (s *Session) WarnOfUnknownNode(ctx context.Context, node supervisor.NodeName) {
	if node == "" {
		return
	}
	if _, err := Fetch(ctx, s, With((*api.Client).Node, node)); FailedWith(err, supervisor.CodeNodeNotFound) {
		fmt.Fprintf(s.Err, "warning: there is no node %q; see supnode nodes list\n", node)
	}
}
