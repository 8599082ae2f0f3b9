package admission

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/manifest/warning"
	sup "github.com/supnode/supnode/supervisor"
)

// keepImageOverrides gives a manifest the images that apply --image has deployed in the place of those that it names.
// Otherwise an edit of the file would return the app to the release with which the file was written.
func (r *candidate) keepImageOverrides(context.Context) *sup.Problem {
	if !r.isWritten() || r.Kind == fsm.IntentAdd {
		return nil
	}
	var last *sup.Spec
	r.View(func(s *fsm.State) { last = cmp.Or(s.LastManifest(r.Spec.Name), &sup.Spec{}) })
	if len(last.ImageOverrides)+len(r.Spec.ImageOverrides) == 0 {
		return nil
	}
	// An override with the file's own image only ends the earlier one.
	overrides := slices.DeleteFunc(slices.Clone(r.Spec.ImageOverrides), func(o sup.ImageOverride) bool { return o.Image == o.Written })
	pulls := r.Command.ApplyManifest != nil && r.Command.ApplyManifest.Pull
	replacements := map[sup.Image]sup.Image{}
	for _, o := range last.ImageOverrides {
		isSuperseded := slices.ContainsFunc(r.Spec.ImageOverrides, func(newer sup.ImageOverride) bool {
			return repositoryOf(newer.Image) == repositoryOf(o.Image)
		})
		namesWritten := slices.ContainsFunc(r.Spec.Images(), func(s sup.ImageSource) bool { return s.Image == o.Written })
		switch {
		case isSuperseded || pulls:
		case namesWritten:
			replacements[o.Written] = cmp.Or(findImage(last, o.Image), o.Image)
			overrides = append(overrides, o)
			r.warnOfOverride(o)
		case findImage(r.Spec, o.Image) != "": // as an export does
			overrides = append(overrides, o)
		}
	}
	spec := r.Spec.WithImages(replacements)
	spec.ImageOverrides = overrides
	r.setSpec(spec)
	return nil
}

func (r *candidate) warnOfOverride(o sup.ImageOverride) {
	if r.mode == DryRun {
		r.warn(warning.Setting, fmt.Sprintf("keeping the image %s, which --image has deployed in the place of %s; "+
			"to deploy the image of the file, pass --image %[2]s", o.Image.Short(), o.Written))
	}
}

// findImage returns an image as a manifest has it, which may be with a digest, or "" if no child has it.
func findImage(manifest *sup.Spec, image sup.Image) sup.Image {
	for _, source := range manifest.Images() {
		if source.Image == image || strings.HasPrefix(string(source.Image), string(image)+"@") {
			return source.Image
		}
	}
	return ""
}

func repositoryOf(image sup.Image) string {
	repository, _, _ := image.Split()
	return repository
}
