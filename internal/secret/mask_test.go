package secret

import "testing"

func TestMaskHidesLinesThatHavePassedATerminal(t *testing.T) {
	var m Mask
	m.Add([]byte("one\ntwo\n"))
	if got := m.Apply("key one\r\ntwo."); got != "key "+Redacted+"." || m.Longest() != len("one\r\ntwo") {
		t.Errorf("got %q, and a longest value of %d bytes", got, m.Longest())
	}
}
