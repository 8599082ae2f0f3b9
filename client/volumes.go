package client

import (
	"context"
	"io"
	"net/http"
	"net/url"

	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/supervisor"
)

// VolumeChange is the result of giving a volume another copy.
type VolumeChange struct {
	Volume   supervisor.VolumeInfo `json:"volume"`
	Warnings []string              `json:"warnings,omitempty"`
}

// Volumes lists the named volumes.
//
// The other methods take a volume's top-level supervisor and its name as a key, and need the admin role.
// They return a *supervisor.ConflictError if a user of the bound copy is placed or starts meanwhile.
func (c *Client) Volumes(ctx context.Context) ([]supervisor.VolumeInfo, error) {
	return fetchAll[supervisor.VolumeInfo](ctx, c, get("volumes"))
}

// volumeRequest returns a request that is not repeated once a node may have acted on it.
func volumeRequest(method string, volume supervisor.Key, query url.Values, action ...string) httpclient.Request {
	path := append([]string{"v1", "volumes", string(volume.Supervisor), string(volume.Child)}, action...)
	return httpclient.Request{Method: method, Path: path, Query: query, Unkeyed: true}
}

// BindVolume makes an existing copy of a volume the current one, and retires the others.
func (c *Client) BindVolume(ctx context.Context, volume supervisor.Key, copyID string) (VolumeChange, error) {
	return c.changeVolume(ctx, volume, "bind", "copy", copyID)
}

func (c *Client) changeVolume(ctx context.Context, volume supervisor.Key, action, param, value string) (VolumeChange, error) {
	r := post("volumes", string(volume.Supervisor), string(volume.Child), action).param(param, value)
	r.repeatable = true
	return fetch[VolumeChange](ctx, c, r)
}

// RemoveVolume deletes a copy of a volume. If that is the bound copy and cannot be reached, it drops only
// the binding and returns the copy's node.
func (c *Client) RemoveVolume(ctx context.Context, volume supervisor.Key, copyID string) (remaining supervisor.NodeName, err error) {
	ctx, cancel := c.untilClosed(ctx)
	defer cancel()
	var removed struct{ Remaining supervisor.NodeName }
	ans, err := c.http.Do(ctx, volumeRequest(http.MethodDelete, volume, url.Values{"copy": {copyID}}))
	if err == nil {
		err = ans.Into(&removed)
	}
	return removed.Remaining, err
}

// MoveVolume copies a volume to another node and retires the former copy.
func (c *Client) MoveVolume(ctx context.Context, volume supervisor.Key, to supervisor.NodeName) (VolumeChange, error) {
	return c.changeVolume(ctx, volume, "move", "node", string(to))
}

// ExportVolume writes a volume as a tar archive. After an error, the archive is incomplete.
func (c *Client) ExportVolume(ctx context.Context, volume supervisor.Key, w io.Writer) error {
	ctx, cancel := c.untilClosed(ctx)
	defer cancel()
	return c.http.Download(ctx, volumeRequest(http.MethodGet, volume, nil, "export").Path, w)
}

// ImportVolume makes a tar archive the current copy of a volume on a node, and retires the other copies.
func (c *Client) ImportVolume(
	ctx context.Context, volume supervisor.Key, to supervisor.NodeName, archive io.Reader,
) (change VolumeChange, err error) {
	ctx, cancel := c.untilClosed(ctx)
	defer cancel()
	ans, err := c.http.Upload(ctx, volumeRequest(http.MethodPost, volume, url.Values{"node": {string(to)}}, "import"), archive)
	if err == nil {
		err = ans.Into(&change)
	}
	return change, err
}
