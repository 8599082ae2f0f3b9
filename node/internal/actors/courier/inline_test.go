package courier_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/supnode/supnode/actor"
)

// An isolated call runs on the stream's reader. A handler that blocks or calls Goexit delays
// neither other actors nor closing the port.
func TestInlineHandlerDoesNotBlockTheStream(t *testing.T) {
	a, b := pair(t)
	b.run("other", 1)
	for i := range 3 {
		slow, gone := fmt.Sprint("slow", i), fmt.Sprint("gone", i)
		b.run(slow, 1)
		b.run(gone, 1)
		answered := make(chan error, 1)
		go func() { _, err := hold.Call(bounded(t), a.system.Ref("s", slow), i); answered <- err }()
		<-b.began
		if _, err := add.Call(bounded(t), a.system.Ref("s", "other"), 1); err != nil {
			t.Errorf("call while another actor blocks: %v", err)
		}
		b.letGo <- struct{}{}
		if err := <-answered; err != nil {
			t.Errorf("call to the blocking actor: %v", err)
		}
		if _, err := fail.Call(bounded(t), a.system.Ref("s", gone), "exit"); !errors.Is(err, actor.ErrOutcomeUnknown) {
			t.Errorf("call to an actor that calls Goexit: %v", err)
		}
		if sum, err := add.Call(bounded(t), a.system.Ref("s", "other"), 1); err != nil || sum != 2*(i+1) {
			t.Errorf("after it: %d, %v", sum, err)
		}
	}
	b.run("last", 1)
	answered := make(chan error, 1)
	go func() { _, err := hold.Call(bounded(t), a.system.Ref("s", "last"), 1); answered <- err }()
	<-b.began
	b.courier.Close()
	b.port.Close()
	if err := <-answered; !errors.Is(err, actor.ErrOutcomeUnknown) {
		t.Errorf("call in progress when the node closes: %v", err)
	}
	close(b.letGo)
}
