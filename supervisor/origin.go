package supervisor

import (
	"cmp"
	"slices"
	"strings"
)

// maxOrigin bounds each text of an Origin, and maxOriginEntries each of its lists.
const maxOrigin, maxOriginEntries = 4096, 32

// Origin says where the files of an app are kept. Many apps have the same name, because they began from one
// template or are in a directory such as deploy, and only their origins tell them apart.
type Origin struct {
	// Only a Compose project has these fields.
	Repository          string   `json:"repository,omitempty" doc:"Host and path of a project's Git remote, followed by the directory within the repository." cbor:"1,keyasint,omitempty"`
	Directory           string   `json:"directory,omitempty" doc:"Absolute path of a project on the client." cbor:"2,keyasint,omitempty"`
	NamedAfterDirectory bool     `json:"named_after_directory,omitempty" doc:"The project's name comes from its directory, so it cannot replace another app." cbor:"3,keyasint,omitempty"`
	Files               []string `json:"files,omitempty" doc:"Names of a project's Compose files." cbor:"4,keyasint,omitempty" since:"13"`

	// Remotes is set by the leader.
	Remotes []string `json:"remotes,omitempty" doc:"Set by the cluster: the Git remotes from which the app accepts files." cbor:"5,keyasint,omitempty" since:"13"`

	// These fields describe a request, and are not stored.
	Remote    string `json:"remote,omitempty" doc:"Host and path of the remote of the repository that has the file." cbor:"6,keyasint,omitempty" since:"13"`
	Tracked   bool   `json:"tracked,omitempty" doc:"Git tracks the file, so the app records the remote." cbor:"7,keyasint,omitempty" since:"13"`
	Confirmed bool   `json:"confirmed,omitempty" doc:"Set by --confirm-origin: proceed although the app has another origin." cbor:"8,keyasint,omitempty" since:"13"`
	Explicit  bool   `json:"explicit,omitempty" doc:"The project's manifest has the escapes and fields that any other needs." cbor:"9,keyasint,omitempty" since:"13"`
}

// Same reports whether two origins are those of one project. Their directories count only if one of them
// has no repository, because checkouts of different repositories can have the same path.
func (o Origin) Same(other Origin) bool {
	if o.Repository != "" && other.Repository != "" {
		return o.Repository == other.Repository
	}
	return o.Directory == other.Directory
}

// String returns the repository or the directory of a project, or else the remotes.
func (o Origin) String() string {
	return cmp.Or(o.Repository, o.Directory, strings.Join(o.Remotes, ", "))
}

func (v *validator) origin(at string, o *Origin) {
	if o == nil {
		return
	}
	texts := slices.Concat([]string{o.Repository, o.Directory, o.Remote}, o.Files, o.Remotes)
	if slices.ContainsFunc(texts, func(text string) bool { return len(text) > maxOrigin }) {
		v.add(at+"origin", "each of its texts must be at most %d bytes", maxOrigin)
	}
	if max(len(o.Files), len(o.Remotes)) > maxOriginEntries {
		v.add(at+"origin", "it can have at most %d files and as many remotes", maxOriginEntries)
	}
}
