package podman

import "testing"

func TestOnlyLayersOfUnknownOriginNeedReading(t *testing.T) {
	after := &records{
		images:  map[string]imageRecord{"new": {Layer: "top"}, "old": {Layer: "base"}},
		parents: map[string]string{"top": "base", "base": ""},
	}
	withBase := &records{images: map[string]imageRecord{"old": {Layer: "base"}}, parents: map[string]string{"base": ""}}
	for _, c := range []struct {
		name          string
		before, after *records
		verified      string
		want          bool
	}{
		{"an empty storage", &records{}, after, "", false},
		{"an unrelated layer", &records{parents: map[string]string{"other": ""}}, after, "", false},
		{"the base of a verified image", withBase, after, "old", false},
		{"the base of someone else's image", withBase, after, "", true},
		{"a layer of an interrupted pull of a pruned image", &records{parents: withBase.parents}, after, "old", true},
		{"an image that was there before", after, after, "old", true},
		{"no records before", nil, after, "", true},
		{"no records after", &records{}, nil, "", true},
		{"a base in another store", &records{}, &records{after.images, map[string]string{"top": "base"}}, "", true},
		{"a cycle", &records{}, &records{after.images, map[string]string{"top": "top"}}, "", true},
	} {
		if got := mayBeDamaged(c.after.layersOf("new"), c.before, []string{c.verified}); got != c.want {
			t.Errorf("%s: got %t, want %t", c.name, got, c.want)
		}
	}
}
