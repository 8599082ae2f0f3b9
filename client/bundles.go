package client

import (
	"cmp"
	"context"
	"time"

	"github.com/supnode/supnode/internal/bundle"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/supervisor"
)

// Upload stores a directory, a tar or zip archive or a single file as a bundle, and returns the
// digest for ExecArgs.Bundle or, for the output of docker save, ExecArgs.Image. It transfers nothing if
// the cluster has the bundle already. A bundle that no spec refers to is deleted after an hour.
//
// Windows has no permission to execute a file, so upload programs from there in a tar archive.
func (c *Client) Upload(ctx context.Context, path string) (supervisor.Digest, error) {
	source, err := bundle.Open(path)
	if err != nil {
		return "", err
	}
	ctx, cancel := c.untilClosed(ctx)
	defer cancel()
	var firstFailure time.Time
	_ = poll.Until(ctx, func() (bool, error) {
		_, err = c.http.PutBundle(ctx, source, nil)
		firstFailure = cmp.Or(firstFailure, time.Now())
		return err == nil || !transient(err) || time.Since(firstFailure) >= c.retryFor, nil
	})
	if err != nil {
		return "", err
	}
	return source.Digest, nil
}

// Bundles lists the cluster's bundles, newest first.
func (c *Client) Bundles(ctx context.Context) ([]supervisor.BundleInfo, error) {
	return fetchAll[supervisor.BundleInfo](ctx, c, get("bundles"))
}

// DeleteBundle deletes a bundle. If a supervisor uses it, the error is a *supervisor.ConflictError.
// It returns the nodes that have not confirmed the deletion of the files; they delete them within an
// hour of running.
func (c *Client) DeleteBundle(ctx context.Context, d supervisor.Digest) (remaining []supervisor.NodeName, err error) {
	deleted, err := fetch[struct{ Remaining []supervisor.NodeName }](ctx, c, del("bundles", string(d)))
	return deleted.Remaining, err
}

// Images lists the container images that are in use or are being pulled.
func (c *Client) Images(ctx context.Context) ([]supervisor.ImageInfo, error) {
	return fetchAll[supervisor.ImageInfo](ctx, c, get("images"))
}
