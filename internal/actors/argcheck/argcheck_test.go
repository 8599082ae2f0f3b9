package argcheck

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestPanicOfADecoderIsAnError(t *testing.T) {
	err := Check(NewHolder(func([]json.RawMessage) error { panic("no such currency") }), nil)
	if err == nil || !strings.Contains(err.Error(), "no such currency") {
		t.Errorf("got %v", err)
	}
}
