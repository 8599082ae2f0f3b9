package leader

import (
	"reflect"
	"strings"
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/rpc"
	"github.com/supnode/supnode/test/fill"
)

// The size estimate of an entry is an upper bound for any command.
func TestCommandSizeEstimateIsUpperBound(t *testing.T) {
	for f := range reflect.TypeFor[fsm.Command]().Fields() {
		for _, text := range []string{"", "x", strings.Repeat("x", 1000)} {
			var c fsm.Command
			payload := reflect.New(f.Type.Elem())
			if text != "" {
				fill.All(payload.Interface(), text)
			}
			reflect.ValueOf(&c).Elem().FieldByIndex(f.Index).Set(payload)
			b, err := rpc.Encode(c)
			if err != nil {
				t.Fatal(err)
			}
			if n := sizeOf(&c); n < len(b) {
				t.Errorf("%s with strings of %d bytes: %d bytes are estimated as %d", f.Name, len(text), len(b), n)
			}
		}
	}
}
