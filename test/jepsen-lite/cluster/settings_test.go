//go:build integration

package cluster

import "testing"

func TestSettingsAreMerged(t *testing.T) {
	const config = "exec: {enabled: true, allow: [/**]}\nlog: {level: info}\n"
	for settings, want := range map[string]string{
		"":                                   config,
		`exec: {cgroup: "off", allow: [/a]}`: "exec: {enabled: true, allow: [/a], cgroup: \"off\"}\nlog: {level: info}\n",
		"{exec: {allow: null}, log: null}":   "exec: {enabled: true}\n",
		"log: null\n---\nrpc: {a: 1}\n---\n": "exec: {enabled: true, allow: [/**]}\nrpc: {a: 1}\n",
	} {
		if got, err := merge(config, settings); got != want || err != nil {
			t.Errorf("merging %q returned %q, %v; want %q", settings, got, err, want)
		}
	}
	if _, err := merge(config, "[exec]"); err == nil {
		t.Error("a list was accepted as settings")
	}
}
