package cli

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/httpclient"
	"github.com/supnode/supnode/supervisor"
)

// Commands call the typed client, but keep the responses behind its results: -o json prints them
// verbatim, so that it neither drops the fields of a newer node nor invents those that an older
// node lacks.

// operation is a call to a method of the typed client.
type operation[T any] func(*api.Client, context.Context) (T, error)

// with binds the argument of a method that returns a value.
func with[A, T any](method func(*api.Client, context.Context, A) (T, error), arg A) operation[T] {
	return func(cl *api.Client, ctx context.Context) (T, error) { return method(cl, ctx, arg) }
}

// action binds the argument of a method that returns only an error.
func action[A any](method func(*api.Client, context.Context, A) error, arg A) operation[any] {
	return func(cl *api.Client, ctx context.Context) (any, error) { return nil, method(cl, ctx, arg) }
}

// fetch returns the typed result of op.
func fetch[T any](ctx context.Context, c *command, op operation[T]) (value T, err error) {
	cl, err := c.connect()
	if err != nil {
		return value, err
	}
	return op(cl, ctx)
}

// result is the outcome of an operation whose requests succeeded.
type result[T any] struct {
	value     T
	decodeErr error               // why value is invalid; -o json does not need it
	pages     []httpclient.Answer // at least one
}

// send performs op and records its responses.
func send[T any](ctx context.Context, c *command, op operation[T]) (r result[T], err error) {
	ctx = api.WithResponseHook(ctx, func(ans httpclient.Answer, failed error) {
		if err = failed; err == nil {
			r.pages = append(r.pages, ans)
		}
	})
	r.value, r.decodeErr = fetch(ctx, c, op)
	if err == nil && len(r.pages) == 0 {
		err = r.decodeErr // nothing was sent
	}
	return r, err
}

// items returns the undecoded elements of a list field from all pages.
func (r result[T]) items(field string) ([]json.RawMessage, error) {
	all := []json.RawMessage{}
	for _, ans := range r.pages {
		var page map[string]json.RawMessage
		var items []json.RawMessage
		if err := ans.Into(&page); err != nil {
			return nil, err
		}
		if err := (httpclient.Answer{Body: page[field]}).Into(&items); err != nil {
			return nil, err
		}
		all = append(all, items...)
	}
	return all, nil
}

// display performs op and prints the response: verbatim under -o json, otherwise with print.
func display[T any](ctx context.Context, c *command, op operation[T], print func(httpclient.Answer) error) error {
	r, err := send(ctx, c, op)
	if err != nil {
		return err
	}
	c.warnOfOrphans(r.pages[0])
	return c.printAnswer(r.pages[0], print)
}

// displayList is like display for a paginated list. Under -o json it merges field from all pages.
func displayList[T any](ctx context.Context, c *command, op operation[[]T], field string, print func([]T) error) error {
	r, err := send(ctx, c, op)
	switch {
	case err != nil:
		return err
	case c.isJSON():
		items, err := r.items(field)
		if err != nil {
			return err
		}
		return c.printJSONList(field, items)
	case r.decodeErr != nil:
		return r.decodeErr
	}
	return print(r.value)
}

// printJSONList prints items in the form of the API's last page.
func (c *command) printJSONList(field string, items []json.RawMessage) error {
	page := map[string]any{field: items}
	if field == "children" || field == "names" { // the other lists omit an empty cursor
		page["next"] = ""
	}
	body, err := json.Marshal(page)
	if err != nil {
		return err
	}
	return writeIndented(c.Out, body)
}

// show is like display for a request that has no typed method. That includes manifests, which are
// sent as written so that the node validates them and errors map back to lines.
func (c *command) show(ctx context.Context, r httpclient.Request, print func(httpclient.Answer) error) error {
	cl, err := c.cluster()
	if err != nil {
		return err
	}
	ans, err := cl.Do(ctx, r)
	if err != nil {
		return err
	}
	c.warnOfOrphans(ans)
	return c.printAnswer(ans, print)
}

func (c *command) printAnswer(ans httpclient.Answer, print func(httpclient.Answer) error) error {
	if c.isJSON() && len(ans.Body) > 0 {
		return writeIndented(c.Out, ans.Body)
	}
	return print(ans)
}

// failedWith reports whether err is an API error with one of the codes.
func failedWith(err error, codes ...supervisor.Code) bool {
	p, ok := errors.AsType[*httpclient.Problem](err)
	return ok && slices.Contains(codes, supervisor.Code(p.Code))
}
