package supervisor

import (
	"strings"
	"testing"
)

func TestSizes(t *testing.T) {
	for text, want := range map[string]Size{"0B": 0, "64MiB": 64 << 20, "1 GiB": 1 << 30, "2KB": 2000, "3TiB": 3 << 40} {
		var s Size
		if err := s.UnmarshalText([]byte(text)); err != nil || s != want {
			t.Errorf("UnmarshalText(%q) = %d, %v; want %d", text, s, err, want)
		}
	}
	for _, text := range []string{"", "MiB", "1.5MiB", "-1B", "64", "64mb", "99999999999TiB"} {
		var s Size
		if err := s.UnmarshalText([]byte(text)); err == nil {
			t.Errorf("%q was parsed as %d bytes", text, s)
		}
	}
}

func TestSizesOfOtherToolsGetTheirSpelling(t *testing.T) {
	for text, want := range map[string]string{
		"512M": "512MiB", "512m": "512MiB", "512Mi": "512MiB", "512mb": "512MiB", "512": "512MiB", "536870912": "512MiB",
		"1g": "1GiB", "1.5GiB": "1536MiB", "0.1G": "102MiB", "64k": "64KiB", "100b": "100B",
	} {
		if err := new(Size).UnmarshalText([]byte(text)); err == nil || !strings.HasSuffix(err.Error(), "write "+want) {
			t.Errorf("%s: got %v, want a hint at %s", text, err, want)
		}
	}
}
