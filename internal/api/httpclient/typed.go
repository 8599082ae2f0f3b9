package httpclient

import "context"

// Of returns the transport of a *client.Client, for routes that have no typed method. Package client sets it.
var Of func(client any) *Client

type responseHookKey struct{}

// WithResponseHook calls hook with the HTTP result of each typed request sent with ctx, including every
// retry and every page of a list. It gives access to headers and to fields that the typed results
// omit. The hook runs on the caller's goroutine. It is not called for event streams.
func WithResponseHook(ctx context.Context, hook func(Answer, error)) context.Context {
	return context.WithValue(ctx, responseHookKey{}, hook)
}

// ResponseHook returns the argument of WithResponseHook, or nil.
func ResponseHook(ctx context.Context) func(Answer, error) {
	hook, _ := ctx.Value(responseHookKey{}).(func(Answer, error))
	return hook
}
