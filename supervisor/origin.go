package supervisor

import "cmp"

// maxOrigin bounds each text of an Origin.
const maxOrigin = 4096

// Origin says where the files of a Compose project are kept. Many projects are in a directory with the same
// name, such as deploy, and only their origins tell them apart.
type Origin struct {
	Repository          string `json:"repository,omitempty" doc:"Host and path of the Git remote, followed by the directory within the repository." cbor:"1,keyasint,omitempty"`
	Directory           string `json:"directory" doc:"Absolute path of the project on the client." cbor:"2,keyasint,omitempty"`
	NamedAfterDirectory bool   `json:"named_after_directory,omitempty" doc:"Nobody has chosen the project's name, so it cannot replace a project with another origin." cbor:"3,keyasint,omitempty"`
}

// Same reports whether two origins are those of one project. Their directories count only if one of them
// has no repository, because checkouts of different repositories can have the same path.
func (o Origin) Same(other Origin) bool {
	if o.Repository != "" && other.Repository != "" {
		return o.Repository == other.Repository
	}
	return o.Directory == other.Directory
}

// String returns the repository, or else the directory.
func (o Origin) String() string { return cmp.Or(o.Repository, o.Directory) }

func (v *validator) origin(at string, o *Origin) {
	if o != nil && max(len(o.Repository), len(o.Directory)) > maxOrigin {
		v.add(at+"origin", "its repository and directory must be at most %d bytes each", maxOrigin)
	}
}
