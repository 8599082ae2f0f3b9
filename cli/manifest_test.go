package cli

import (
	"errors"
	"slices"
	"testing"

	"github.com/supnode/supnode/internal/httpclient"
	"github.com/supnode/supnode/internal/yamlfile"
)

// Errors from the cluster are printed in line order.
func TestManifestErrorsAreInFileOrder(t *testing.T) {
	t.Parallel()
	f, err := yamlfile.Parse("m.yaml", []byte("strategy: one\nchildren:\n- id: a/\n- idd: b\nautoshutdown: x\n"))
	if err != nil {
		t.Fatal(err)
	}
	refusal := &httpclient.Problem{Code: "invalid_spec", Errors: []httpclient.Wrong{
		{Location: "autoshutdown", Message: `unknown field "autoshutdown"`}, {Location: "children[0].id"}, {Location: "children[1].idd", Message: `unknown field "idd"`}, {Location: "strategy"},
	}}
	var refused refusedFile
	if !errors.As(manifest{file: f}.place(refusal), &refused) {
		t.Fatal("the error has no file position")
	}
	var lines []int
	for _, e := range refused.wrong {
		lines = append(lines, e.Line)
	}
	if !slices.Equal(lines, []int{1, 3, 4, 5}) {
		t.Errorf("lines %v", lines)
	}
}
