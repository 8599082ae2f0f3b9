package supervisor

import (
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/api/phrase"
	"github.com/supnode/supnode/internal/manifest/selectorkind"
)

// SelectorForms is an exported constant, so it cannot be derived from the list.
func TestSelectorFormsNameEveryKind(t *testing.T) {
	if want := `is "` + strings.Join(selectorkind.Simple, `", "`) + `", {`; !strings.Contains(phrase.SelectorForms, want) {
		t.Errorf("SelectorForms lacks %s", want)
	}
}
