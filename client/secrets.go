package client

import (
	"context"

	"github.com/supnode/supnode/supervisor"
)

// PutSecret creates a secret or replaces its value. Children get the new value at their next start.
// To restart them, call RollingRestart with [supervisor.RestartOptions.Secret] for each of the
// result's Supervisors. If the secret could not be read back, only the result's Name is set.
func (c *Client) PutSecret(ctx context.Context, name string, value []byte) (supervisor.SecretInfo, error) {
	return fetch[supervisor.SecretInfo](ctx, c, put("secrets", name).with(value))
}

// RevertSecret undoes the last PutSecret.
func (c *Client) RevertSecret(ctx context.Context, name string) (supervisor.SecretInfo, error) {
	return fetch[supervisor.SecretInfo](ctx, c, post("secrets", name, "revert"))
}

// RekeySecret encrypts the current and the previous value of a secret with the first key of the
// servers' key file. Its version stays the same, and no child restarts.
func (c *Client) RekeySecret(ctx context.Context, name string) (supervisor.SecretInfo, error) {
	return fetch[supervisor.SecretInfo](ctx, c, post("secrets", name, "rekey"))
}

// DeleteSecret deletes a secret. If a supervisor names it, the error is a *supervisor.ConflictError.
func (c *Client) DeleteSecret(ctx context.Context, name string) error {
	return c.do(ctx, del("secrets", name))
}

// Secrets describes all secrets, sorted by name. No request returns a value.
func (c *Client) Secrets(ctx context.Context) ([]supervisor.SecretInfo, error) {
	return fetchAll[supervisor.SecretInfo](ctx, c, get("secrets"))
}
