package loopback

import (
	"net/netip"
	"strings"
	"testing"
)

func TestIDNeedsTheSameBootAndNamespace(t *testing.T) {
	own := hash("boot", "net:[1]")
	if own == 0 || own == hash("boot", "net:[2]") || own == hash("reboot", "net:[1]") {
		t.Error("the ID does not tell the interfaces apart")
	}
	if hash("", "net:[1]") != 0 || hash("boot", "") != 0 {
		t.Error("an unknown interface has an ID")
	}
	if ID() == 0 {
		t.Error("this process has no ID")
	}
}

func TestWarningNamesAHostNameOnLoopback(t *testing.T) {
	hosts := map[string]string{"own": "127.0.1.1", "localhost": "127.0.0.1", "other": "192.0.2.2", "0.0.0.0": "0.0.0.0"}
	resolve := func(addr string) netip.Addr {
		host, _, _ := strings.Cut(addr, ":")
		ip, _ := netip.ParseAddr(hosts[host])
		return ip
	}
	for name, c := range map[string]struct {
		port  Port
		warns bool
	}{
		"server":              {Port{"own:1", "own:1", []string{"own:1", "other:1"}}, true},
		"agent":               {Port{"own:1", "own:1", []string{"unknown:1"}}, true},
		"only server":         {Port{"own:1", "own:1", []string{"own:1"}}, true},
		"the remedy":          {Port{"0.0.0.0:1", "own:1", []string{"own:1", "other:1"}}, false},
		"real address":        {Port{"other:1", "other:1", []string{"other:1", "unknown:1"}}, false},
		"cluster on one host": {Port{"own:1", "own:1", []string{"own:1", "own:2"}}, false},
		"behind a forwarder":  {Port{"localhost:1", "own:1", []string{"own:1", "other:1"}}, false},
	} {
		got := c.port.warning(resolve)
		if warns := strings.Contains(got, "127.0.1.1") && strings.Contains(got, "rpc.listen"); warns != c.warns || !warns && got != "" {
			t.Errorf("%s: the warning is %q", name, got)
		}
	}
}
