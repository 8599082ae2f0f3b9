package deploycmd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/supnode/supnode/supervisor"
)

func TestApplyPinsOnlyUnambiguousTags(t *testing.T) {
	const tag = "example.com/web:1"
	pinned := func(digit string) supervisor.Image {
		return supervisor.Image(tag + "@sha256:" + strings.Repeat(digit, 64))
	}
	old, current := pinned("0"), pinned("1")
	for _, c := range []struct {
		name          string
		sibling, want supervisor.Image
		dryRun        []supervisor.ResolvedImage
	}{
		{"one digest", tag, current, []supervisor.ResolvedImage{{Image: current}}},
		{"no digest", tag, tag, nil},
		{"two digests", tag, tag, []supervisor.ResolvedImage{{Image: current}, {Image: old}}},
		{"a kept digest", tag, tag, []supervisor.ResolvedImage{{Image: old, KeptFor: []supervisor.ChildID{"b"}}}},
		{"only the sibling's own digest", old, tag, []supervisor.ResolvedImage{{Image: old}}},
	} {
		f := applied{Images: c.dryRun}
		f.manifest.part = fmt.Appendf(nil, `{"name":"s","children":[{"id":"a","image":%q},{"id":"b","image":%q}]}`, tag, c.sibling)
		body, err := f.pinnedBody()
		if want := fmt.Sprintf(`{"id":"a","image":%q}`, c.want); err != nil || !strings.Contains(string(body), want) {
			t.Errorf("%s: got %s, %v; want %s", c.name, body, err, want)
		}
	}
}
