package describe

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/supnode/supnode/supervisor"
)

// History is the answer of the API's operation list-revisions.
type History struct {
	Revisions []supervisor.Revision
	Attempts  []supervisor.Attempt
}

// A historyRow is a revision, or an apply that added none.
type historyRow struct {
	after  uint64 // the revision that it is, or that it follows
	cells  []string
	images []supervisor.Image
}

// Rows returns the table of revisions and attempts, with its header.
func (h History) Rows() [][]string {
	var entries []historyRow
	for _, r := range h.Revisions {
		cells := []string{fmt.Sprint(r.Revision), Time(r.Time), fmt.Sprint(r.Children), r.By, revisionChanges(r)}
		entries = append(entries, historyRow{r.Revision, cells, r.Images})
	}
	for _, a := range h.Attempts {
		entries = append(entries, historyRow{a.Revision, []string{"", Time(a.Time), "", a.By, attemptResult(a)}, a.Images})
	}
	slices.SortStableFunc(entries, func(a, b historyRow) int { return cmp.Compare(a.after, b.after) })

	rows := [][]string{{"REVISION", "TIME", "CHILDREN", "BY", "CHANGES"}}
	hasImages := slices.ContainsFunc(entries, func(e historyRow) bool { return len(e.images) > 0 })
	if hasImages {
		rows[0] = append(rows[0], "IMAGES")
	}
	for _, e := range entries {
		if hasImages {
			var images []string
			for _, image := range e.images {
				images = append(images, image.Short())
			}
			e.cells = append(e.cells, strings.Join(images, ", "))
		}
		rows = append(rows, e.cells)
	}
	return rows
}

func revisionChanges(r supervisor.Revision) string {
	var changes []string
	for _, ch := range r.Changes[:min(len(r.Changes), 3)] {
		what := cmp.Or(FieldChanges(ch.Values, false), strings.Join(ch.Fields, ", "))
		changes = append(changes, strings.TrimSpace(string(ch.Action)+" "+string(ch.Child))+When(what != "", " ("+what+")"))
	}
	if more := len(r.Changes) + r.MoreChanges - len(changes); more > 0 {
		changes = append(changes, fmt.Sprintf("%d more", more))
	}
	return strings.Join(changes, ", ")
}

func attemptResult(a supervisor.Attempt) string {
	switch a.Code {
	case "":
		return fmt.Sprint("returned to revision ", a.Revision)
	case supervisor.CodeRolloutCancelled:
		return "cancelled"
	}
	return "failed: " + string(a.Code) + When(a.Child != "", " at "+string(a.Child))
}
