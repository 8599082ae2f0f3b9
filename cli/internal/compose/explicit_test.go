package compose

import (
	"fmt"
	"strings"
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

func TestManifestWritesOutWhatComposeMeans(t *testing.T) {
	images := []sup.ResolvedImage{{Image: "db", Config: sup.ImageConfig{Volumes: []string{"/data"}}}}
	for service, want := range map[string]string{
		`image: x, network_mode: host`: `"network":"host"`,
		`image: x, command: [$$A, "$${B}", $$$$C, "x $$D"], volumes: ["./f:/f:ro"]`: `["$$A","$${B}","$$$C","x $D"]`,
		`image: x, command: [sh, -c, $$A]`:                                          `["sh","-c","$A"]`,
		`image: x, command: [$$A], environment: {A: b}`:                             "gets the text $A as an argument",
		`image: x, volumes: ["/mnt/a:/a"], x-supnode: {accept: [host-paths]}`:       `"shared_paths":["/mnt/a"]`,
		`image: x, volumes: ["./f:/f:ro"], x-supnode: {files: {g: {content: a}}}`:   `"expand":false`,
		`image: db, profiles: [p], x-supnode: {schedule: {every: 1h}}`:              `"scratch":["/data"]`,
	} {
		r, err := convertText(t, "services: {b: {image: x}, a: {"+service+"}}", Known{Images: images}, "f", "1")
		if err != nil {
			t.Errorf("%s: %v", service, err)
		} else if got := fmt.Sprint(string(r.Manifest), r.Warnings); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s in it", service, got, want)
		}
	}
	r := must(convertText(t, "services: {a: {image: db, x-supnode: {scratch: [/data]}}}", Known{Images: images}))
	if strings.Contains(string(r.Manifest), "volumes") {
		t.Errorf("got %s, want no volume for the scratch space", r.Manifest)
	}
	r = must(convertText(t, "services: {a: {image: x, command: [$$A]}}",
		Known{Version12: true, Origin: &sup.Origin{Directory: "/d", Remote: "r"}}))
	if got := string(r.Manifest); !strings.Contains(got, `"origin":{"directory":"/d"}`) || !strings.Contains(got, `["$A"]`) {
		t.Errorf("for cluster version 12: got %s, want no escape and no new field", got)
	}
}
