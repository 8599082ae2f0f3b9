package fsm

import sup "github.com/supnode/supnode/supervisor"

// Unreadable is a child whose saved state the program of a node has refused.
type Unreadable struct {
	Node  sup.NodeName
	Child sup.Key
}

// UnreadableReleases returns the nodes that have refused the state of a child which then fell back to a node
// that started earlier. During a release, such a child depends on the nodes that are yet to be replaced. The
// opposite is normal: an old program refuses what a new one has saved.
func (s *State) UnreadableReleases() (found []Unreadable) {
	for n := range s.Nodes() {
		if n.Refusal == nil || n.Refusal.Session != n.Session || !n.Live() {
			continue
		}
		if c := s.Child(n.Refusal.Child); c != nil {
			if reader := s.Node(c.LastNode); reader != nil && reader.Session.Less(n.Session) {
				found = append(found, Unreadable{n.Name, c.Key})
			}
		}
	}
	return found
}
