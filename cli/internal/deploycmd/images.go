package deploycmd

import (
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/cli/internal/upload"
	"github.com/supnode/supnode/supervisor"
)

// setImage implements --image: every child with an image from the same repository gets this image.
func setImage(files []applied, image string) (err error) {
	repository, _, _ := supervisor.Image(image).Split()
	if repository == "" || !strings.Contains(path.Base(image), ":") { // an unset variable must not deploy latest
		return session.Usagef("--image %q: expected an image with a tag or digest, such as registry.example.com/shop/web:2.2", image)
	}
	found := false
	for i, f := range files {
		if slices.ContainsFunc(f.overrides, func(o supervisor.ImageOverride) bool { return isFrom(o.Image, repository) }) {
			return session.Usagef("--image %s: another --image already names %s", image, repository)
		}
		if f.project != nil {
			return session.Usagef("--image does not apply to Compose files; write the tag in %s as ${TAG}, and set that variable", f.File)
		}
		files[i].manifest.part, err = upload.EditCommands(f.manifest.body(), func(command map[string]json.RawMessage) (err error) {
			var old supervisor.Image
			_ = json.Unmarshal(command["image"], &old) // the cluster rejects an invalid image
			if isFrom(old, repository) {
				found = true
				files[i].noteOverride(old, supervisor.Image(image))
				command["image"], err = json.Marshal(image)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	if !found {
		return session.Usagef("--image %s: no child has an image from %s; the flag changes only the tag or digest", image, repository)
	}
	return nil
}

func isFrom(image supervisor.Image, repository string) bool {
	own, _, _ := image.Split()
	return own == repository
}

// noteOverride records that --image has replaced an image of the file.
func (f *applied) noteOverride(old, image supervisor.Image) {
	if !slices.ContainsFunc(f.overrides, func(o supervisor.ImageOverride) bool { return o.Written == old }) {
		f.overrides = append(f.overrides, supervisor.ImageOverride{Written: old, Image: image})
	}
}

// withOverrides adds the replaced images to the body of a request, so that later applies keep them.
func (f *applied) withOverrides(body []byte) (_ []byte, err error) {
	if len(f.overrides) == 0 {
		return body, nil
	}
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(body, &fields); err != nil {
		return nil, err
	}
	if fields["image_overrides"], err = json.Marshal(f.overrides); err != nil {
		return nil, err
	}
	return json.Marshal(fields)
}

// pinnedBody returns the manifest with the digests that its dry run has found. The apply then deploys the images
// that were shown, and need not pull their tags again.
func (f *applied) pinnedBody() ([]byte, error) {
	pins := map[string][]supervisor.ResolvedImage{}
	for _, resolved := range f.Images {
		if tag, _, pinned := strings.Cut(string(resolved.Image), "@"); pinned {
			pins[tag] = append(pins[tag], resolved)
		}
	}
	if len(pins) == 0 {
		return f.manifest.body(), nil
	}
	// A digest from the manifest need not be that of its tag, which the dry run omits if an old node has pulled it.
	for _, source := range f.spec().Images() {
		if tag, _, pinned := strings.Cut(string(source.Image), "@"); pinned {
			delete(pins, tag)
		}
	}
	return upload.EditCommands(f.manifest.body(), func(command map[string]json.RawMessage) (err error) {
		var tag string
		_ = json.Unmarshal(command["image"], &tag) // a command need not have an image
		// Only the leader knows which children keep a recorded digest.
		if found := pins[tag]; len(found) == 1 && len(found[0].KeptFor) == 0 {
			command["image"], err = json.Marshal(found[0].Image)
		}
		return err
	})
}

// noteKeptImages names the children for which a preview has not asked the registry.
func (c *command) noteKeptImages(f *applied) {
	for _, image := range f.Images {
		if len(image.KeptFor) > 0 {
			fmt.Fprintf(c.Err, "note: %s: keeping the image %s for %s; pass --pull to follow its tag\n",
				f.File, image.Image.Short(), describe.IDs(image.KeptFor))
		}
	}
}
