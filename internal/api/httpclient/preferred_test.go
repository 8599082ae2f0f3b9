package httpclient

import (
	"errors"
	"slices"
	"testing"
)

func TestAddressThatLastAnsweredIsTriedFirst(t *testing.T) {
	c := &Client{addrs: []string{"down", "a", "b"}}
	var tried []string
	ask := func(addr string) error {
		if tried = append(tried, addr); addr == "down" {
			return errors.New("timeout")
		}
		return nil
	}
	c.failover(t.Context(), Passing, ask)
	c.failover(t.Context(), Passing, ask)
	c.PreferNext()
	c.failover(t.Context(), Passing, ask)
	if want := []string{"down", "a", "a", "b"}; !slices.Equal(tried, want) {
		t.Errorf("tried %v, want %v", tried, want)
	}
}
