package supervisor

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"
)

// Image names a container image (docs/guides/containers.md). It is either REPOSITORY[:TAG][@DIGEST], or the
// Digest of a bundle that holds the output of `docker save`.
type Image string

// Limits on containers.
const (
	MaxVolumes = 64
	maxImage   = 512
)

var imageSyntax = regexp.MustCompile(`^` +
	`(?:((?:[A-Za-z0-9-]+(?:\.[A-Za-z0-9-]+)+|localhost)(?::\d+)?|(?:[A-Za-z0-9][A-Za-z0-9-]*|\[[0-9a-f:]+\]):\d+)/)?` + // registry
	`([a-z0-9]+(?:(?:[./]|__?|-+)[a-z0-9]+)*)` + // path
	`(?::(\w[\w.-]{0,127}))?(?:@(sha256:[0-9a-f]{64}))?$`)

// Bundle returns the bundle that holds an uploaded image, or "" for an image in a registry.
func (i Image) Bundle() Digest {
	if d := Digest(i); d.Valid() {
		return d
	}
	return ""
}

// Split returns the parts of a reference to a registry, with Docker's defaults: nginx is
// docker.io/library/nginx with the tag latest. repository is empty for any other Image.
func (i Image) Split() (repository, tag string, digest Digest) {
	m := imageSyntax.FindStringSubmatch(string(i))
	if m == nil || len(i) > maxImage || i[0] == '-' || strings.HasPrefix(string(i), DigestPrefix) {
		return "", "", ""
	}
	registry, name := cmp.Or(m[1], "docker.io"), m[2]
	if registry == "docker.io" && !strings.Contains(name, "/") {
		name = "library/" + name
	}
	return registry + "/" + name, cmp.Or(m[3], "latest"), Digest(m[4])
}

// Pinned reports whether the image is named by its contents.
func (i Image) Pinned() bool {
	_, _, digest := i.Split()
	return digest != "" || i.Bundle() != ""
}

// Short abbreviates the digest for messages.
func (i Image) Short() string {
	name, hex, _ := strings.Cut(string(i), DigestPrefix)
	if len(hex) != 64 {
		return string(i)
	}
	return name + Digest(DigestPrefix+hex).Short()
}

// ImageOverride records that a deploy has replaced an image of a manifest. Later applies keep the replacement while
// their manifests name the same image.
type ImageOverride struct {
	Written Image `json:"written" doc:"The image in the file." cbor:"1,keyasint"`
	Image   Image `json:"image" doc:"The image that replaces it." cbor:"2,keyasint"`
}

// maxImageOverrides bounds Spec.ImageOverrides.
const maxImageOverrides = 100

func (v *validator) imageOverrides(at string, overrides []ImageOverride) {
	if len(overrides) > maxImageOverrides {
		v.add(at+"image_overrides", "must have at most %d entries", maxImageOverrides)
		return
	}
	for _, o := range overrides {
		written, _, _ := o.Written.Split()
		if repository, _, _ := o.Image.Split(); repository == "" || repository != written {
			v.add(at+"image_overrides", "%q and %q must be images of one repository", o.Written, o.Image)
		}
	}
}

// ImageSource is an image together with the secret that gives access to it.
type ImageSource struct {
	Image      Image  `json:"image"`
	PullSecret string `json:"pull_secret"`
}

// ImageInfo describes an image that is in use or is being pulled.
type ImageInfo struct {
	Image    Image        `json:"image"`
	Users    []string     `json:"users,omitempty" output:"none" doc:"Up to 100 children, replica sets and templates that use the image."`
	Nodes    []NodeName   `json:"nodes,omitempty" doc:"Nodes that have the image."`
	Pulling  []NodeName   `json:"pulling,omitempty" doc:"Nodes that are pulling the image."`
	Failures []NodeReason `json:"failures,omitempty" doc:"Nodes whose last pull failed."`
}

// Images returns the distinct images of the child and of any spec nested in it.
func (c ChildSpec) Images() (all []ImageSource) {
	if c.Supervisor != nil {
		return c.Supervisor.Images()
	}
	return c.anyCommand().images()
}

// Images returns the distinct images of the manifest, including those of templates and of replica
// sets without replicas.
func (s Spec) Images() []ImageSource {
	all := collect(&s, commandJSON.images)
	slices.SortFunc(all, func(a, b ImageSource) int {
		return cmp.Or(cmp.Compare(a.Image, b.Image), cmp.Compare(a.PullSecret, b.PullSecret))
	})
	return slices.Compact(all)
}

// WithImages returns a copy of the manifest in which the given images are replaced.
func (s Spec) WithImages(replacements map[Image]Image) Spec {
	s = s.Clone()
	walker{scope: AllWorkers, edits: true}.spec("", &s, func(_ Key, c *ChildSpec) bool {
		c.replaceImage(replacements)
		return true
	})
	return s
}

// execImage validates the fields of a container.
func (v *validator) execImage(o *object, a *ExecArgs) {
	if !o.given("image") {
		for _, name := range []string{"pull_secret", "container_port"} {
			if o.given(name) {
				o.wrong(name, "%s requires image", name)
			}
		}
		return
	}
	switch repository, _, _ := a.Image.Split(); {
	case o.bad["image"], repository != "", a.Image.Bundle() != "":
	case strings.HasPrefix(string(a.Image), ".") || path.IsAbs(string(a.Image)):
		o.wrong("image",
			"%.100q is a path, which only the supnode command resolves; run `supnode bundles put` and use the sha256:… that it prints",
			string(a.Image))
	default:
		o.wrong("image", "%.100q is not an image reference, such as registry.example.com/shop/web:2.1", string(a.Image))
	}
	if why := WrongSecretName(a.PullSecret); o.given("pull_secret") && !o.bad["pull_secret"] && why != "" {
		o.wrong("pull_secret", "%s", why)
	}
	if o.given("container_port") && !o.bad["container_port"] && (a.ContainerPort < 1 || a.ContainerPort > maxPort) {
		o.wrong("container_port", "%d is not between 1 and %d", a.ContainerPort, maxPort)
	}
	if a.Group != "" && a.User == "" {
		o.wrong("group", "in a container, group requires user")
	}
}
