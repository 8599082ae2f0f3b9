package client_test

import (
	"errors"
	"io"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/supnode/supnode/client"
	"github.com/supnode/supnode/supervisor"
)

func TestApplyIfMatchIsNotSentToNodesThatIgnoreIt(t *testing.T) {
	for _, tc := range []struct {
		status      int
		cluster     string
		sent, older bool
	}{
		{status: 404, cluster: `{"code": "not_found"}`, older: true},
		{status: 200, cluster: `{"version": 2}`, older: true},
		{status: 503, cluster: `{"code": "busy"}`},
		{status: 200, cluster: `{"version": 3}`, sent: true},
	} {
		var sent atomic.Bool
		c := connect(t, client.Config{}, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/v1/cluster" {
				w.WriteHeader(tc.status)
				io.WriteString(w, tc.cluster)
				return
			}
			sent.Store(true)
			io.WriteString(w, "{}")
		})
		_, err := c.ApplyIfMatch(t.Context(), supervisor.Spec{Name: "app"}, "1.42")
		older := errors.As(err, new(*supervisor.OlderNodesError))
		if sent.Load() != tc.sent || (err == nil) != tc.sent || older != tc.older {
			t.Errorf("cluster %s: sent = %t, error = %v", tc.cluster, sent.Load(), err)
		}
	}
}

func TestApplyWithSendsItsOptions(t *testing.T) {
	for want, options := range map[string]client.ApplyOptions{"": {}, "keep_images=true": {KeepImages: true}, "new_volumes=true": {NewVolumes: true},
		"allow_data_loss=true&pull=true": {Pull: true, AllowDataLoss: true}} {
		c := connect(t, client.Config{}, func(w http.ResponseWriter, r *http.Request) {
			query := r.URL.Query()
			if query.Del("timeout"); query.Encode() != want {
				t.Errorf("%+v became %s", options, r.URL)
			}
			io.WriteString(w, "{}")
		})
		if _, err := c.ApplyWith(t.Context(), supervisor.Spec{Name: "app"}, options); err != nil {
			t.Error(err)
		}
	}
}
