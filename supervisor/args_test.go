package supervisor

import (
	"strings"
	"testing"
)

func TestArgumentThatWouldNotSurviveIsInvalid(t *testing.T) {
	if wrong := ValidateArgs(Args(struct{ Cents int }{701})); wrong != nil {
		t.Errorf("ValidateArgs of an exported field = %v, want no error", wrong)
	}
	wrong := ValidateArgs(Args(struct{ cents int }{701}))
	if len(wrong) != 1 || !strings.Contains(wrong[0].Message, "exported") {
		t.Errorf("ValidateArgs of an unexported field = %v, want one error that names the cause", wrong)
	}
}
