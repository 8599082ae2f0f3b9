package client_test

import (
	"io"
	"net/http"
	"testing"

	"github.com/supnode/supnode/client"
	"github.com/supnode/supnode/supervisor"
)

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
