package leader

import "github.com/supnode/supnode/fsm"

// isActivity reports whether an entry may start a timer in cluster time. Frequent Ticks must follow
// such an entry, because only entries advance that clock (L9).
func isActivity(e *fsm.Entry) bool {
	for i := range e.Commands {
		if !isHousekeeping(&e.Commands[i]) {
			return true
		}
	}
	return len(e.Placements)+len(e.Unplaced) > 0
}

// isHousekeeping reports whether a command only updates a record of the leader's background work.
// Such a command affects no child and starts no timer.
func isHousekeeping(c *fsm.Command) bool {
	return c.Tick != nil || c.RecordVolumeUse != nil || c.RecordBackup != nil || c.UnlistBundles != nil
}
