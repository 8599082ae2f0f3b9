package envfile

import "testing"

func TestInlineComment(t *testing.T) {
	for text, want := range map[string]int{
		"A=1\nOPEN=false # closed\n":          2,
		"OPEN=false\t#closed":                 1,
		"EMPTY= #to do":                       1,
		"A='two\nlines # text'\nB=1 # note":   3,
		"# note\nA=a#b\nCOLOR=#fff\nB=1 \n":   0,
		`OPEN="false" # closed`:               0,
		`NAME="a # b"`:                        0,
		"A=$B\nB=$B\nC=$B\nOPEN=false # note": 4,
	} {
		if got := InlineComment([]byte(text)); got != want {
			t.Errorf("InlineComment(%q) = %d, want %d", text, got, want)
		}
	}
}
