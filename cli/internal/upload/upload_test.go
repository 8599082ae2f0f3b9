package upload

import (
	"fmt"
	"strings"
	"testing"

	"github.com/supnode/supnode/supervisor"
)

func TestOnlyTheRequestsImagesAreShown(t *testing.T) {
	uploaded := supervisor.Image(supervisor.DigestPrefix + strings.Repeat("a", 64))
	other := supervisor.Image(supervisor.DigestPrefix + strings.Repeat("b", 64))
	own := origins(fmt.Appendf(nil, `{"children": [{"args": [{"image":"nginx:1"}]},
		{"image": "registry.example.com/shop/web:2"}, {"image": %q}, {"id": "image"}]}`, uploaded))
	for image, want := range map[supervisor.Image]bool{
		"docker.io/library/nginx@" + other: true,
		"registry.example.com/shop/web:2":  true,
		"registry.example.com/blog/web:2":  false,
		"image":                            false,
		uploaded:                           true,
		other:                              false,
	} {
		if got := own[origin(image)]; got != want {
			t.Errorf("%s is shown: %t, want %t", image, got, want)
		}
	}
}
