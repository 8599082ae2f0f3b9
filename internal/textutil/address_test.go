package textutil

import "testing"

func TestIsLoopback(t *testing.T) {
	for addr, want := range map[string]bool{
		"127.0.0.1:7101": true, "127.9.9.9:1": true, "127.0.0.1": true, "[::1]:7101": true, "::1": true, "localhost:7101": true, "LocalHost": true,
		"[::ffff:127.0.0.1]:1": true,
		"":                     false, ":7101": false, "0.0.0.0:7101": false, "[::]:7101": false, "192.0.2.1:7101": false, "localhost.example.com:1": false,
		"127.0.0.1.example.com:1": false, "n1:7101": false,
	} {
		if got := IsLoopback(addr); got != want {
			t.Errorf("IsLoopback(%q) = %v", addr, got)
		}
	}
}
