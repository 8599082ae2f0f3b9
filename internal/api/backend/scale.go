package backend

import (
	"strings"

	"github.com/supnode/supnode/fsm"
)

// scaleCondition separates the etag of a scale from the IfMatch of its placeholder, which must never match.
const scaleCondition = " if "

// ScaleIfMatch returns the request for a scale. Unless etag is empty, the leader refuses the request if a preview
// would return another etag.
func ScaleIfMatch(scale fsm.Scale, etag string) fsm.Command {
	cmd := scale.Command()
	if etag != "" {
		cmd.ApplyManifest.IfMatch += scaleCondition + etag
	}
	return cmd
}

// ScaleETag returns the etag that was passed to ScaleIfMatch.
func ScaleETag(placeholder *fsm.ApplyManifest) string {
	_, etag, _ := strings.Cut(placeholder.IfMatch, scaleCondition)
	return etag
}
