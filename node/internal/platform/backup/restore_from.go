package backup

import (
	"fmt"
	"slices"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// checkRestore validates a request in a cluster of the given version.
func checkRestore(q sup.RestoreRequest, version int) error {
	invalid := func(field, message string) error {
		return sup.InvalidSpec([]sup.FieldError{{Location: field, Message: message}})
	}
	switch target := keyOf(q.Volume); {
	case q.All == (q.Volume != ""):
		return invalid("volume", "set either volume or all")
	case q.From == "":
	case !target.Supervisor.Valid() || !target.Child.Valid():
		return invalid("volume", "name the volume that gets the copy, as SUP/NAME")
	case q.From == q.Volume:
		return invalid("from", "it names the restored volume itself; omit it to restore that volume's own backup")
	case !feature.CopiedVolumes.In(version): // an older leader would restore the volume's own backup
		return &sup.Problem{Code: sup.CodeOlderNodes, Detail: fmt.Sprintf(
			"a restore from another volume needs cluster version %d; upgrade the nodes, then run `supnode cluster upgrade`",
			feature.CopiedVolumes)}
	}
	return nil
}

// addCopy adds the backup of another volume. The volumes that were saved with it replace those with the same names
// that the target's children have, because a database needs the write-ahead log of the same moment.
func (p *planner) addCopy(s *fsm.State) error {
	target, source := keyOf(p.request.Volume), keyOf(p.request.From)
	chosen, _, err := p.catalog.choose(p.request.From, p.request.At)
	if err != nil {
		return err
	}
	node, err := p.chooseNodeOfCopy(s, target, source)
	if err != nil {
		return err
	}
	p.Volumes = append(p.Volumes, sup.RestoredVolume{Backup: chosen.Backup, Node: node, To: target.String()})
	users := groupOf(s, target)
	for _, a := range p.catalog.of("") {
		if a.ID != chosen.ID || a.Name == chosen.Name {
			continue
		}
		other := fsm.VolumeKey(target.Supervisor, keyOf(a.Name).Child)
		isUsed := slices.ContainsFunc(users, func(u fsm.VolumeUser) bool { return slices.Contains(u.Volumes, other) })
		if isUsed && other != target && target.Supervisor != source.Supervisor {
			p.Volumes = append(p.Volumes, sup.RestoredVolume{Backup: a.Backup, Node: node, To: other.String()})
		} else {
			p.warn("%s was saved together with %s; if the data needs it, restore it too, with --from %[1]s --at %[3]s",
				a.Name, source, a.ID)
		}
	}
	for _, u := range users {
		for _, other := range u.Volumes {
			if home := s.Volume(other).Node; home != "" && home != node && !p.includes(other) {
				p.warn("the children also need volume %s, which is on %s; run `supnode volumes move %[1]s %[3]s`", other, home, node)
			}
		}
	}
	p.warn("%s gets the passwords, queued mail and replication settings of %s, so its programs may act in place of %s; "+
		"keep them from reaching other systems before you start them", target, source, source.Supervisor)
	return nil
}

// chooseNodeOfCopy puts a new volume where its children need it, or else beside its source.
func (p *planner) chooseNodeOfCopy(s *fsm.State, target, source sup.Key) (sup.NodeName, error) {
	if p.request.Node != "" || s.Volume(target).Node != "" {
		return p.chooseNode(s, target)
	}
	for _, u := range groupOf(s, target) {
		if n := s.Node(u.Pin); n != nil && n.Live() {
			return u.Pin, nil
		}
	}
	for _, v := range s.Volumes(target.Supervisor) {
		if v.Node != "" {
			return p.chooseNode(s, v.Key)
		}
	}
	return p.chooseNode(s, source)
}
