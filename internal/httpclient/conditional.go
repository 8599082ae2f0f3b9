package httpclient

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"

	"github.com/supnode/supnode/supervisor"
)

// ifMatchVersion is the first cluster version in which every node honors If-Match.
const ifMatchVersion = 3

// checkIfMatchSupport fails if the cluster may have older nodes, which ignore If-Match and would
// write unconditionally. An upgraded cluster rejects such nodes, so the result holds for every
// address.
func (c *Client) checkIfMatchSupport(ctx context.Context) error {
	var cluster struct{ Version int }
	err := c.Get(ctx, &cluster, nil, "v1", "cluster")
	if p, ok := errors.AsType[*Problem](err); ok && p.Code == "not_found" {
		err = nil // the node predates this route
	}
	if err != nil || cluster.Version >= ifMatchVersion {
		return err
	}
	p := &Problem{
		Title: "Cluster upgrade required", Status: http.StatusConflict, Code: string(supervisor.CodeOlderNodes),
		Detail: "older nodes ignore the etag of a conditional apply; upgrade all nodes, then run supnode cluster upgrade",
	}
	p.Body, _ = json.Marshal(map[string]any{"title": p.Title, "status": p.Status, "code": p.Code, "detail": p.Detail})
	return p
}
