package supervisor

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
)

var imageDigest = DigestPrefix + strings.Repeat("ab", 32)

func TestImageReferences(t *testing.T) {
	for image, want := range map[string]string{
		"nginx":                              "docker.io/library/nginx latest ",
		"docker.io/redis:7":                  "docker.io/library/redis 7 ",
		"grafana/loki:3.0":                   "docker.io/grafana/loki 3.0 ",
		"localhost/web":                      "localhost/web latest ",
		"registry:5000/a/b_c--d":             "registry:5000/a/b_c--d latest ",
		"[::1]:5000/web:1":                   "[::1]:5000/web 1 ",
		"r.example.com/web:2@" + imageDigest: "r.example.com/web 2 " + imageDigest,
	} {
		if repository, tag, digest := Image(image).Split(); fmt.Sprint(repository, " ", tag, " ", digest) != want {
			t.Errorf("%s: got %s %s %s, want %s", image, repository, tag, digest, want)
		}
	}
	for _, image := range []Image{"", "Web", "-v.x/web", "oci:/tmp/x", "docker://nginx", "a b", "web@sha256:12", "sha256:12", Image(imageDigest), "./web.tar"} {
		if repository, _, _ := image.Split(); repository != "" {
			t.Errorf("%q was accepted as %s", image, repository)
		}
	}
}

func TestOnlyADigestPinsAnImage(t *testing.T) {
	for image, want := range map[string]bool{
		imageDigest: true, "web@" + imageDigest: true, "web:2@" + imageDigest: true,
		"web:2": false, "tools/" + imageDigest: false, "r.example.com/web-sha256:2": false,
	} {
		if got := Image(image).Pinned(); got != want {
			t.Errorf("%s: got %t, want %t", image, got, want)
		}
	}
}

func FuzzImage(f *testing.F) {
	f.Add("r.example.com:443/shop/web:2@" + imageDigest)
	f.Fuzz(func(t *testing.T, text string) {
		repository, tag, digest := Image(text).Split()
		if repository == "" || len(text) > maxImage/2 {
			return
		}
		switch r, g, _ := Image(repository + ":" + tag).Split(); {
		case r != repository || g != tag:
			t.Errorf("%q splits into %s:%s, which splits into %s:%s, want the same parts", text, repository, tag, r, g)
		case Image(text).Pinned() != (digest != ""):
			t.Errorf("Image(%q).Pinned() = %t with the digest %q, want %t",
				text, Image(text).Pinned(), digest, digest != "")
		}
	})
}

func prepareContainers(t *testing.T, children string) (Spec, []FieldError) {
	t.Helper()
	var s Spec
	if err := json.Unmarshal([]byte(`{"name": "shop", "children": [`+children+`]}`), &s); err != nil {
		t.Fatal(err)
	}
	return s.Prepared()
}

func TestContainerFieldsAreValidated(t *testing.T) {
	for fields, want := range map[string]string{
		`"image": "web", "command": "./web", "liveness": {"command": ["bin/check"]}`:           "",
		`"image": "web", "files": {"a": {"content": ""}}, "volumes": ["${FILES_DIR}/a:/a:ro"]`: "",
		`"image": "./web.tar"`: "only the supnode command resolves",
		`"image": ""`:          "not an image reference",
		`"command": "/bin/a", "volumes": ["/a:/a"]`:               "requires image",
		`"image": "web", "container_port": 80, "network": "host"`: "has no container_port",
		`"image": "web", "port": 1, "container_port": -1`:         "not between",
		`"image": "web", "volumes": ["data:/data"]`:               "",
		`"image": "web", "volumes": ["${FILES_DIR}:/a"]`:          "not the name of a volume",
		`"image": "web", "volumes": ["/a:/a:dev"]`:                "is not HOST_PATH",
		`"image": "web", "volumes": ["/a"]`:                       "is not HOST_PATH",
		`"image": "web", "volumes": ["/a:/c", "/b:/c/"]`:          "twice",
		`"image": "web", "pull_secret": "me:password"`:            "invalid secret name",
		`"image": "web", "init": false, "shm_size": "1GiB", "hostname": "db_1.test", "tty": true, "tmpfs": ["/a", "/b:size=1m,mode=1777"]`:    "",
		`"image": "web", "ready": {"healthcheck": true, "recheck": "5s"}, "liveness": {"healthcheck": true, "interval": "0s", "failures": 0}`: "",
		`"command": "/bin/a", "init": false`:                              "init requires image",
		`"command": "/bin/a", "ready": {"healthcheck": true}`:             "healthcheck requires image",
		`"image": "web", "liveness": {"healthcheck": false}`:              "must be true",
		`"image": "web", "liveness": {"healthcheck": true, "tcp": "a:1"}`: "exactly one",
		`"image": "web", "init": "no"`:                                    "true or false",
		`"image": "web", "shm_size": "1KiB"`:                              "less than",
		`"image": "web", "hostname": "a b"`:                               "not a host name",
		`"image": "web", "attach": "yes"`:                                 "use optional or required",
		`"image": "web", "attach": "required", "tty": true`:               "cannot be combined",
		`"image": "web", "tmpfs": ["tmp"]`:                                "not an absolute path",
		`"image": "web", "tmpfs": ["/tmp:dev"]`:                           "invalid option",
		`"image": "web", "tmpfs": ["/a/"], "volumes": ["/b:/a"]`:          "twice",
		`"image": "web", "group": "0"`:                                    "requires user",
	} {
		_, errs := prepareContainers(t, `{"id": "web", `+fields+`}`)
		switch {
		case want == "" && len(errs) > 0:
			t.Errorf("preparing %s: got the errors %v, want none", fields, errs)
		case want != "" && (len(errs) != 1 || !strings.Contains(errs[0].Message, want)):
			t.Errorf("preparing %s: got the errors %v, want one that contains %q", fields, errs, want)
		}
	}
}

func TestWithImagesReachesEverySpec(t *testing.T) {
	s, errs := prepareContainers(t, `{"id": "a", "image": "web", "count": 2, "pull_secret": "login"}, {"id": "b", "image": "web", "count": 0},
		{"id": "c", "count": 0, "supervisor": {"children": [{"id": "d", "image": "web"}]}},
		{"id": "e", "supervisor": {"strategy": "simple_one_for_one", "child_template": {"image": "web"}}},
		{"id": "f", "image": "`+imageDigest+`"}`)
	if len(errs) > 0 {
		t.Fatalf("the manifest is invalid: %v", errs)
	}
	pinned := Image("web@" + imageDigest)
	next := s.WithImages(map[Image]Image{"web": pinned})
	if got, want := next.Images(), []ImageSource{{Image(imageDigest), ""}, {pinned, ""}, {pinned, "login"}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if got := s.Images(); got[1].Image != "web" || got[2].Image != "web" {
		t.Errorf("the original was changed: %v", got)
	}
	if !slices.Equal(next.Bundles(), []Digest{Digest(imageDigest)}) || !slices.Equal(next.SecretNames(), []string{"login"}) {
		t.Errorf("bundles %v, secrets %v", next.Bundles(), next.SecretNames())
	}
	if !slices.ContainsFunc(s.Diff(next), func(c Change) bool { return c.Action == ChangeRestart && c.Child == "a.1" }) {
		t.Errorf("a new digest restarts nothing: %v", s.Diff(next))
	}
}

func TestContainerPortReplacesPort(t *testing.T) {
	s, _ := prepareContainers(t, `{"id": "a", "image": "web", "count": 2, "port": 8000, "container_port": 80, "args": ["${PORT}"]}`)
	a, _ := ParseExecArgs(s.Children[1].SpawnArgs())
	switch {
	case a.Env["PORT"] != "80" || a.Args[0] != "80":
		t.Errorf("PORT is %q and the argument ${PORT} is %q, want the container port 80 in both",
			a.Env["PORT"], a.Args[0])
	case a.Env["SUPNODE_HOST_PORT"] != "8001":
		t.Errorf("SUPNODE_HOST_PORT = %q for the second replica, want 8001", a.Env["SUPNODE_HOST_PORT"])
	}
}

func TestImageOverrideStaysInItsRepository(t *testing.T) {
	for image, isValid := range map[Image]bool{"r.test/web:2": true, "r.test/other:2": false, "": false} {
		s := Spec{Name: "shop", ImageOverrides: []ImageOverride{{Written: "r.test/web:1", Image: image}}}
		if wrong := s.Validate(); (wrong == nil) != isValid {
			t.Errorf("an override with %q: Validate() = %v, want valid: %t", image, wrong, isValid)
		}
	}
}
