package images

import (
	"slices"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// AsRecorded returns a manifest with the digests that the running supervisor has for its tags.
func AsRecorded(s *fsm.State, spec *sup.Spec) *sup.Spec {
	if !slices.ContainsFunc(spec.Images(), func(source sup.ImageSource) bool { return !source.Image.Pinned() }) {
		return spec
	}
	return new(keepForVolumes(s, spec, nil).WithImages(recordedPins(s, spec.Name)))
}

// recordedPins maps the tags of a running supervisor's images to the pinned images.
func recordedPins(s *fsm.State, name sup.Name) map[sup.Image]sup.Image {
	current, _ := s.Manifest(name, 0) // empty if there is none
	pins := addPins(map[sup.Image]sup.Image{}, current.Images())
	for _, c := range current.Workers(name, sup.DeclaredWorkers) {
		if !c.HasNamedVolume() { // a child with a volume may have an older digest of the same tag
			addPins(pins, c.Images())
		}
	}
	return pins
}

// KeepForVolumes is AsRecorded for the children with a named volume, so that a deploy of another child
// does not replace a database whose tag has moved. A child that is new or renamed gets the digest with
// which another child uses its volume. All users of a tag follow it if a child with legacy defaults does.
func KeepForVolumes(s *fsm.State, spec *sup.Spec) *sup.Spec {
	var followed []sup.ImageSource
	for k, c := range spec.Workers(spec.Name, sup.DeclaredWorkers) {
		if !spec.Compose && s.HasLegacyDefaults(k.Supervisor, c) {
			followed = append(followed, c.Images()...)
		}
	}
	return keepForVolumes(s, spec, followed)
}

func keepForVolumes(s *fsm.State, spec *sup.Spec, except []sup.ImageSource) *sup.Spec {
	if !feature.VolumeDefaults.In(s.Version()) || len(fsm.VolumeUsersOf(spec)) == 0 {
		return spec
	}
	current, _ := s.Manifest(fsm.TopLevel(spec.Name), 0)
	byChild, byVolume := map[sup.Key]*sup.ChildSpec{}, map[sup.Key][]sup.ImageSource{}
	for k, c := range current.Workers(current.Name, sup.DeclaredWorkers) {
		byChild[k] = c
		for _, volume := range fsm.VolumesOf(k.Supervisor, c) {
			byVolume[volume] = append(byVolume[volume], c.Images()...)
		}
	}
	kept := spec.Clone()
	for k, c := range kept.Workers(spec.Name, sup.DeclaredWorkers) {
		if !c.HasNamedVolume() {
			continue
		}
		pins := map[sup.Image]sup.Image{}
		if was := byChild[k]; was != nil {
			addPins(pins, was.Images())
		} else {
			for _, volume := range fsm.VolumesOf(k.Supervisor, c) {
				addPins(pins, byVolume[volume])
			}
		}
		for _, source := range except {
			delete(pins, source.Image)
		}
		*c = sup.Spec{Children: []sup.ChildSpec{*c}}.WithImages(pins).Children[0]
	}
	return &kept
}

// addPins maps the tags of pinned images to those images, and returns pins.
func addPins(pins map[sup.Image]sup.Image, sources []sup.ImageSource) map[sup.Image]sup.Image {
	for _, source := range sources {
		if _, _, digest := source.Image.Split(); digest != "" {
			pins[source.Image[:len(source.Image)-len("@"+digest)]] = source.Image
		}
	}
	return pins
}
