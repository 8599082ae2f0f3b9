package bundle

import (
	"archive/tar"
	"bufio"
	"bytes"
	"fmt"
	"io"
	"math/bits"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/supnode/supnode/internal/textutil"
)

const (
	// maxKeyFile bounds the files that are searched for a private key.
	maxKeyFile = 16 << 10
	// maxNamed bounds the entries that a message names.
	maxNamed = 5

	exposure = "other users of a node may be able to read a bundle"
)

var (
	envFile         = regexp.MustCompile(`(?i)^\.env($|rc$|[._~ 0-9-])|\.env~?$`)
	envTemplate     = regexp.MustCompile(`(?i)(^|[._-])(example|sample|template|dist)($|\.)`)
	credentialFiles = []string{".git-credentials", ".netrc", ".pgpass", "id_ecdsa", "id_ed25519", "id_rsa", ClusterMarker}
	// privateKey matches a PEM key, which a YAML file indents, and the JSON file of a cloud service account.
	privateKey = regexp.MustCompile(
		`(?m)(^\x{FEFF}?[ \t]*|"private_key": *")-----BEGIN [A-Z ]*PRIVATE KEY-----(\r?\n[ \t]*|\\n)[A-Za-z0-9+/]{16}`)
	// npmToken matches a credential in an .npmrc, unless it refers to a variable.
	npmToken = regexp.MustCompile(`(?m)^([^#;\n]*:)?_(authToken|auth|password) *= *"?[^\s"$]`)
	// exempt matches installed packages, which are public but often ship keys for their tests, and the
	// layers of a saved container image, whose modes mean nothing.
	exempt = regexp.MustCompile(`(^|/)(node_modules|site-packages)/|^(blobs/sha256/)?[0-9a-f]{64}`)
)

// A review finds the entries of a user's files that should not be uploaded: those that look private,
// and links that would lead nowhere on a node. Stored bundles are never reviewed again.
type review struct {
	root string // the absolute path of a directory, or ""

	suspects []suspect
	widest   int // the largest audience of any file
	badLink  error
	head     *bufio.Reader
}

type suspect struct {
	name, why string
	audience  int // set if only the mode is suspect
}

// audience counts the classes, of owner, group and others, that may read an entry.
func audience(h *tar.Header) int { return bits.OnesCount64(uint64(h.Mode & 0o444)) }

// watch returns a walker that reviews the entries of walk.
func (r *review) watch(walk walker) walker {
	return func(visit visitor) error {
		r.head = bufio.NewReaderSize(nil, maxKeyFile)
		return walk(func(h *tar.Header, content io.Reader) error {
			var text []byte
			if h.Typeflag == tar.TypeReg && h.Size <= maxKeyFile {
				var err error
				r.head.Reset(content)
				if text, err = r.head.Peek(int(max(h.Size, 0))); err != nil && err != io.EOF {
					return err
				}
				content = r.head
			}
			r.inspect(h, text)
			return visit(h, content)
		})
	}
}

func (r *review) inspect(h *tar.Header, text []byte) {
	name, isFile, isDir := path.Clean(h.Name), h.Typeflag == tar.TypeReg || h.Typeflag == tar.TypeLink, h.Typeflag == tar.TypeDir
	if isFile {
		r.widest = max(r.widest, audience(h))
	}
	switch base := path.Base(name); {
	case h.Typeflag == tar.TypeSymlink && r.badLink == nil:
		r.badLink = r.checkLink(name, h.Linkname)
	case name == "." || exempt.MatchString(name) || len(r.suspects) >= MaxEntries:
	case isDir && base == ".git":
		r.suspects = append(r.suspects, suspect{name: name, why: "a Git repository"})
	case isFile && (envFile.MatchString(base) && !envTemplate.MatchString(base) || slices.Contains(credentialFiles, base)):
		r.suspects = append(r.suspects, suspect{name: name, why: "usually holds secrets"})
	case base == ".npmrc" && npmToken.Match(text):
		r.suspects = append(r.suspects, suspect{name: name, why: "a registry token"})
	case bytes.Contains(text, []byte("PRIVATE KEY")) && privateKey.Match(text):
		r.suspects = append(r.suspects, suspect{name: name, why: "a private key"})
	case h.Mode&0o404 == 0o400 && (isDir || isFile && h.Size > 0 && h.Mode&0o111 == 0):
		r.suspects = append(r.suspects, suspect{name, fmt.Sprintf("mode %04o", h.Mode&0o777), audience(h)})
	}
}

// checkLink allows an absolute target outside the source, such as the interpreter of a virtual
// environment, because a node may have that file.
func (r *review) checkLink(name, target string) error {
	switch to := path.Join(path.Dir(name), target); {
	case r.root != "" && strings.HasPrefix(target, r.root+"/"):
		return invalidf(
			"the link %.200q has the absolute target %.200q, but nodes unpack the files in another directory; make the link relative",
			name, target)
	case !path.IsAbs(target) && (to == ".." || strings.HasPrefix(to, "../")):
		return invalidf(
			"the link %.200q points to %.200q, which is outside the bundle; replace the link with a copy, or leave it out",
			name, target)
	}
	return nil
}

// verdict refuses a bad link, and the private entries that are not allowed. remedy receives the first
// of those entries.
func (r *review) verdict(allowed func(name string) bool, remedy func(name string) string) error {
	// Under a strict umask all files have narrow modes, so only a difference shows an intent.
	private := slices.DeleteFunc(slices.Clone(r.suspects), func(s suspect) bool {
		return s.audience > 0 && s.audience >= r.widest || allowed(s.name)
	})
	if len(private) == 0 {
		return r.badLink
	}
	var list []string
	for _, s := range private[:min(len(private), maxNamed)] {
		list = append(list, fmt.Sprintf("%.200q (%s)", s.name, s.why))
	}
	if len(private) > maxNamed {
		list = append(list, fmt.Sprintf("%d more", len(private)-maxNamed))
	}
	how := remedy(private[0].name)
	if slices.ContainsFunc(private, func(s suspect) bool { return s.audience > 0 }) {
		how += "; if only the mode is wrong, use chmod a+rX"
	}
	refusal := &PrivateError{error: invalidf("%s may be private, and %s; %s", textutil.List(list), exposure, how)}
	for _, s := range private {
		refusal.Names = append(refusal.Names, s.name)
	}
	return refusal
}

// PrivateError refuses a source because of entries that look private.
type PrivateError struct {
	error
	Names []string
}

func (e *PrivateError) Unwrap() error { return e.error }

// warning is for files whose modes are all narrow, so that verdict cannot tell which are private.
func (r *review) warning() string {
	if len(r.suspects) == 0 || r.widest != 1 {
		return ""
	}
	return "only its owner can read it here, but " + exposure + "; store private values with supnode secrets put"
}

// Reviewed wraps an archive that a user has made, so that Store.Put refuses what Open would refuse.
// A digest turns the review off: the sender has it from Open or from an earlier refusal.
func Reviewed(archive io.Reader) io.Reader { return reviewedArchive{archive} }

type reviewedArchive struct{ io.Reader }

// verifyReviewed is like Verify for an archive that Reviewed has wrapped.
func verifyReviewed(archive io.Reader) (Summary, error) {
	var r review
	s, err := summarize(r.watch(walkTar(archive)), nil)
	if err != nil {
		return s, err
	}
	return s, r.verdict(func(string) bool { return false }, func(string) string {
		return fmt.Sprintf("make the archive without such files, or confirm them with the parameter digest=%s", s.Digest)
	})
}
