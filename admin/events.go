package admin

import (
	"context"
	"net/http"
	"strings"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"
	"github.com/supnode/supnode/admin/internal/param"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/internal/api/eventpath"
	sup "github.com/supnode/supnode/supervisor"
)

type listEvents struct {
	param.Reading
	Since  uint64 `query:"since" doc:"Return events after this ID; 0 starts at the oldest retained event."`
	Limit  int    `query:"limit" minimum:"1" maximum:"1000" default:"1000" doc:"Number of events to examine."`
	Follow bool   `query:"follow" doc:"Wait up to 20 seconds for an event if there is none yet."`
	Path   string `query:"path" maxLength:"4096" doc:"Only events that concern this SUP or SUP/CHILD, or its replicas or descendants. A page can then be empty; continue until next reaches last_id."`
	// LastEventID applies only to streams.
	LastEventID string `header:"Last-Event-ID" doc:"Overrides since for a stream."`
}

type eventList struct {
	Events []sup.Event `json:"events" doc:"In order, and without gaps unless path is set or the token is limited to apps."`
	Next   uint64      `json:"next" doc:"Pass as since to get the next page."`
	LastID uint64      `json:"last_id" doc:"ID of the newest event."`
}

func (a *api) eventRoutes() {
	register(a, huma.Operation{
		Method: http.MethodGet, Path: "/v1/events", OperationID: "list-events", Summary: "List or stream events", Tags: []string{"events"},
		Description: "With `Accept: text/event-stream`, streams server-sent events starting after Last-Event-ID or " +
			"since, with a heartbeat comment every 5 seconds. With path, a heartbeat may carry the ID of a skipped event. An ID that has been compacted or is beyond " +
			"the newest event, as one from another cluster may be, fails with `events_compacted`; continue from `bound` - 1. " +
			"Browsers do not reconnect after an error, so they and all clients that send Last-Event-ID instead receive " +
			"a `gap` event containing the error, followed by the oldest retained event.",
		Middlewares: huma.Middlewares{a.streamInstead},
		Responses:   refuses(asking, sup.CodeEventsCompacted),
	}, func(ctx context.Context, in *listEvents) (*read[eventList], error) {
		q := backend.Query{Kind: backend.QueryEvents, Since: in.Since, Limit: in.Limit}
		if !in.Follow { // a poll ends with the next event of any app
			app, _, _ := strings.Cut(in.Path, "/")
			q.App = sup.Name(app)
		}
		ans, err := a.read(ctx, in.Reading, q)
		if err == nil && ans.LastEvent < in.Since {
			err = backend.OtherHistory(ctx, a.node, in.Since)
		}
		if err == nil && in.Follow && len(ans.Events) == 0 {
			ans, err = a.poll(ctx, q)
		}
		if err != nil {
			return nil, err
		}
		list := eventList{Events: []sup.Event{}, Next: in.Since, LastID: ans.LastEvent}
		choose := a.eventChooser(ctx, in.Path)
		for _, e := range ans.Events {
			list.Next = e.ID
			if e, ok := choose(e); ok {
				list.Events = append(list.Events, e)
			}
		}
		list.Next = max(list.Next, ans.Examined)
		return answered(ans, list), nil
	})
	a.huma.OpenAPI().Paths["/v1/events"].Get.Responses["200"].Content["text/event-stream"] = &huma.MediaType{
		Schema: &huma.Schema{Type: huma.TypeString},
	}
}

// An eventChooser returns an event as a client gets it, or false if the client does not get it.
type eventChooser func(sup.Event) (sup.Event, bool)

func (a *api) eventChooser(ctx context.Context, path string) eventChooser {
	grant := grantOf(ctx)
	return func(e sup.Event) (_ sup.Event, ok bool) {
		if grant != nil {
			if e, ok = a.ownEvent(grant, e); !ok {
				return e, false
			}
		}
		e.Time = e.Time.UTC()
		return e, eventpath.Matches(e, path)
	}
}

// streamInstead serves requests for server-sent events.
func (a *api) streamInstead(ctx huma.Context, next func(huma.Context)) {
	if !wantsStream(ctx.Header("Accept")) {
		next(ctx)
		return
	}
	r, w := humago.Unwrap(ctx)
	a.stream(w, r)
}
