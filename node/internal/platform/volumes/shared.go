package volumes

import (
	"slices"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// sharedWithOthers returns the volumes of a command that are also declared for a container or for another user. The
// command must not take over the files of those children, whether or not they run.
func sharedWithOthers(s *fsm.State, k sup.Key) (names []sup.ChildID) {
	c := s.Child(k)
	if c == nil || len(c.Spec.Images()) > 0 {
		return nil
	}
	own, _ := sup.ParseExecArgs(c.Spec.Args) // an invalid command does not start
	volumes := fsm.VolumesOf(k.Supervisor, c.Spec)
	for _, u := range s.VolumeUsers(fsm.TopLevel(k.Supervisor)) {
		for _, v := range u.Volumes {
			if !slices.Contains(volumes, v) || slices.Contains(names, v.Child) {
				continue
			}
			if other, _ := sup.ParseExecArgs(u.Spec.Args); other.Image != "" || other.User != own.User {
				names = append(names, v.Child)
			}
		}
	}
	return names
}
