package supervisor

import (
	"strings"
	"time"
)

// Digest identifies a bundle by its contents: DigestPrefix followed by 64 hexadecimal digits.
type Digest string

// DigestPrefix begins every Digest.
const DigestPrefix = "sha256:"

// Valid reports whether d is well formed.
func (d Digest) Valid() bool {
	hex, ok := strings.CutPrefix(string(d), DigestPrefix)
	return ok && len(hex) == 64 && strings.Trim(hex, "0123456789abcdef") == ""
}

// Hex returns the digest without its prefix.
func (d Digest) Hex() string { return strings.TrimPrefix(string(d), DigestPrefix) }

// Short abbreviates the digest for messages.
func (d Digest) Short() string { return string(d[:min(len(d), len(DigestPrefix)+12)]) }

// BundleInfo describes an uploaded bundle (docs/guides/exec.md).
type BundleInfo struct {
	Digest     Digest     `json:"digest" doc:"The value for a command's bundle field."`
	Size       int64      `json:"size" doc:"Total size of the files, in bytes."`
	Entries    int        `json:"entries" doc:"Number of files, directories and links."`
	UploadedAt time.Time  `json:"uploaded_at" doc:"Time of the first upload, which is also the modification time of the files."`
	Users      []string   `json:"users,omitempty" output:"none" doc:"Up to 100 children, replica sets and templates that use the bundle."`
	Servers    []NodeName `json:"servers,omitempty" doc:"Servers that are reachable and have the bundle."`
	Unpacked   int        `json:"unpacked,omitempty" doc:"Number of nodes that have reported unpacking the bundle."`
}

// Bundles returns the bundles that the command needs.
func (a ExecArgs) Bundles() (digests []Digest) {
	if a.Bundle != "" {
		digests = append(digests, a.Bundle)
	}
	if d := a.Image.Bundle(); d != "" {
		digests = append(digests, d)
	}
	for _, name := range sortedKeys(a.Files) {
		if from := a.Files[name].From; from != "" {
			digests = append(digests, from)
		}
	}
	return digests
}

// Bundles returns the bundles that the child, or any spec nested in it, refers to.
func (c ChildSpec) Bundles() []Digest {
	if c.Supervisor != nil {
		return c.Supervisor.Bundles()
	}
	return distinct(c.anyCommand().bundles())
}

// Bundles returns the bundles that the manifest refers to, including those of templates and of
// replica sets without replicas.
func (s Spec) Bundles() []Digest { return distinct(collect(&s, commandJSON.bundles)) }

func (v *validator) execBundle(o *object, a *ExecArgs) {
	switch {
	case o.bad["bundle"]:
	case o.given("bundle") && !a.Bundle.Valid():
		o.wrong("bundle",
			"%.100q is not a digest; only the supnode command resolves paths, so run `supnode bundles put` and use the sha256:… that it prints",
			string(a.Bundle))
	case a.Writable && a.Bundle == "":
		o.wrong("writable", "writable requires bundle")
	}
}
