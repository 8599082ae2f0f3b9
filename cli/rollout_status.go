package cli

import (
	"fmt"
	"strings"

	"github.com/supnode/supnode/supervisor"
)

func joinIDs(ids []supervisor.ChildID) string {
	names := make([]string, len(ids))
	for i, id := range ids {
		names[i] = string(id)
	}
	return strings.Join(names, ", ")
}

func updatePolicy(u *supervisor.Update) string {
	switch {
	case u == nil:
		return ""
	case u.MaxParallel == nil:
		return fmt.Sprintf("available after %s", u.MinHealthyTime)
	}
	return fmt.Sprintf("%d at a time, available after %s", *u.MaxParallel, u.MinHealthyTime)
}
