package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/httpclient"
	"github.com/supnode/supnode/supervisor"
)

// restartFromClient restarts children in batches, for clusters below state version 3, which have
// no server-side restart.
func (c *command) restartFromClient(ctx context.Context, sup string, watch time.Duration) error {
	cl, err := c.connect()
	if err != nil {
		return err
	}
	info, err := cl.Supervisor(ctx, supervisor.Name(sup))
	if err != nil {
		return err
	}
	children, err := cl.Children(ctx, supervisor.Name(sup))
	if err != nil {
		return err
	}
	if children = slices.DeleteFunc(children, isDown); len(children) == 0 {
		return fmt.Errorf("%s has no running children", sup)
	}
	left, size := len(children), min(supervisor.AtOnce(len(children)), maxConcurrent)
	if info.Strategy.InOrder() {
		size = 1
	}
	for batch := range slices.Chunk(children, size) {
		var ids []supervisor.ChildID
		for _, ch := range batch {
			ids = append(ids, ch.ID)
		}
		if _, err = c.forEachChild(ctx, batch, (*api.Client).RestartChild); err == nil {
			err = c.watch(ctx, sup, ids, watch)
		}
		if left -= len(batch); err != nil {
			return fmt.Errorf("%w%s", err, when(left > 0, fmt.Sprintf("\n%d remaining children of %s were not restarted", left, sup)))
		}
	}
	return c.printsLine("%s: %d restarted", sup, len(children))(httpclient.Answer{})
}

// failedUsers returns an error that names the supervisors that use a secret and have exceeded their
// restart intensity. A rolling restart does not start them.
func (c *command) failedUsers(ctx context.Context, secret supervisor.SecretInfo) error {
	all, err := fetch(ctx, c, (*api.Client).Supervisors)
	if err != nil {
		return fmt.Errorf("check for stopped users of secret %s: %w", secret.Name, err)
	}
	var errs []error
	for _, s := range all {
		if s.Health == nil || s.Health.Status != supervisor.HealthFailed {
			continue
		}
		remedy := "sup resume"
		uses := slices.ContainsFunc(secret.Users, func(user string) bool { return strings.HasPrefix(user, string(s.Name)+"/") })
		if _, nested := s.Name.Parent(); nested {
			remedy = "children restart"
		} else { // the children of a stopped tree are not listed as users
			export, err := fetch(ctx, c, func(cl *api.Client, ctx context.Context) (supervisor.Export, error) { return cl.Export(ctx, s.Name, 0) })
			if err != nil && !failedWith(err, supervisor.CodeNotRetained) {
				errs = append(errs, fmt.Errorf("check whether the stopped supervisor %s uses secret %s: %w", s.Name, secret.Name, err))
			}
			uses = slices.Contains(export.Manifest.SecretNames(), secret.Name)
		}
		if uses {
			errs = append(errs, fmt.Errorf("%s uses secret %s but has stopped after too many restarts; to start it, run: supnode %s %s", s.Name, secret.Name, remedy, s.Name))
		}
	}
	return errors.Join(errs...)
}
