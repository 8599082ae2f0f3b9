package upload

import (
	"maps"
	"testing"
)

func TestOnlyTheRequestsRepositoriesAreShown(t *testing.T) {
	body := `{"children": [{"args": [{"image":"nginx:1"}]}, {"image": "registry.example.com/shop/web:2"}, {"id": "image"}]}`
	want := map[string]bool{"docker.io/library/nginx": true, "registry.example.com/shop/web": true}
	if got := repositories([]byte(body)); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
