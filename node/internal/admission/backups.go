package admission

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/textutil"
	sup "github.com/supnode/supnode/supervisor"
)

// checkBackupNames refuses a backup policy that matches no volume, because the volume that it was meant for would
// get the default one. A volume may outlive its child, or belong to a child that was added by hand.
func (r *candidate) checkBackupNames(context.Context) (p *sup.Problem) {
	if len(r.Spec.Backups) == 0 || !r.isWritten() || r.mode == Drift || r.mayGainVolumes() {
		return nil
	}
	var mounted []string
	for _, c := range r.Spec.Workers(r.Spec.Name, sup.AllWorkers) {
		for _, m := range c.Mounts() {
			if m.Volume != "" && !slices.Contains(mounted, string(m.Volume)) {
				mounted = append(mounted, string(m.Volume))
			}
		}
	}
	r.View(func(s *fsm.State) {
		for _, name := range slices.Sorted(maps.Keys(r.Spec.Backups)) {
			if p != nil || slices.Contains(mounted, string(name)) || s.Volume(fsm.VolumeKey(r.Spec.Name, name)).Node != "" {
				continue
			}
			remedy := "remove it"
			if len(mounted) > 0 {
				remedy = fmt.Sprintf("remove it, or correct the name (the manifest has %.500s)", textutil.List(mounted))
			}
			p = refuse(sup.Key{Supervisor: r.Spec.Name}, fmt.Sprintf("backups.%s matches no volume of %s; %s", name, r.Spec.Name, remedy))
		}
	})
	return p
}

// mayGainVolumes reports whether the request is the preview of a project that lacks the volumes of an image, because
// the converter has yet to learn about them.
func (r *candidate) mayGainVolumes() bool {
	isUnknown := func(source sup.ImageSource) bool {
		_, known := r.Images.Inspect(source.Image)
		return !known
	}
	return r.mode == DryRun && r.Spec.Compose && (r.isEarlierProject || slices.ContainsFunc(r.Spec.Images(), isUnknown))
}
