package describe

import (
	"fmt"
	"strings"

	"github.com/supnode/supnode/supervisor"
)

// Maintenance describes the maintenance mode of a supervisor, or returns "" if it is off.
func Maintenance(s supervisor.Info) string {
	m := s.Maintenance
	if m == nil {
		return ""
	}
	return "on since " + Time(m.Since) + When(len(m.Allow) > 0, ", except for "+strings.Join(m.Allow, ", ")) +
		When(m.Message != "", ": "+m.Message) + fmt.Sprintf("\nto end it, run `supnode maintenance off %s`", s.Name)
}
