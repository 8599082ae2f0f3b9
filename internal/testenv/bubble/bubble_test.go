package bubble

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// Go does not document the property that Inside relies on.
func TestInside(t *testing.T) {
	if Inside() {
		t.Error("Inside is true in real time")
	}
	synctest.Test(t, func(t *testing.T) {
		if !Inside() {
			t.Error("Inside is false in virtual time")
		}
	})
}

func TestTimeAdvancesWhileMutexIsAwaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Mutex
		var holders sync.WaitGroup
		began := time.Now()
		for range 5 {
			holders.Go(func() {
				m.Lock()
				defer m.Unlock()
				time.Sleep(time.Hour)
			})
		}
		holders.Wait()
		if took := time.Since(began); took != 5*time.Hour {
			t.Errorf("five turns of an hour took %s", took)
		}
	})
}
