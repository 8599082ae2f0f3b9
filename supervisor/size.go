package supervisor

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
)

// Size is a number of bytes, written as text such as "256MiB".
type Size int64

var sizeUnits = []struct {
	suffix string
	bytes  Size
}{{"TiB", 1 << 40}, {"GiB", 1 << 30}, {"MiB", 1 << 20}, {"KiB", 1 << 10}, {"TB", 1e12}, {"GB", 1e9}, {"MB", 1e6}, {"KB", 1e3}, {"B", 1}}

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *Size) UnmarshalText(b []byte) error {
	text := string(b)
	for _, u := range sizeUnits {
		digits, ok := strings.CutSuffix(text, u.suffix)
		if !ok {
			continue
		}
		n, err := strconv.ParseInt(strings.TrimSpace(digits), 10, 64)
		if err != nil || n < 0 || n > 1<<62/int64(u.bytes) {
			break
		}
		*s = Size(n) * u.bytes
		return nil
	}
	if meant, ok := guessSize(text); ok {
		return fmt.Errorf("%q is not a size; write %s", text, meant)
	}
	return fmt.Errorf(`%q is not a size; use a value such as "64MiB" or "1GiB"`, text)
}

var looseSize = regexp.MustCompile(`^(?i)(\d{1,15}(?:\.\d+)?) ?([kmgt]?)i?(b?)$`)

// guessSize reads the spellings of other tools. They are not accepted, because those tools disagree:
// 512M is decimal in Kubernetes and binary in Compose, and 512 is bytes in both but MiB in Nomad.
func guessSize(text string) (Size, bool) {
	m := looseSize.FindStringSubmatch(text)
	if m == nil {
		return 0, false
	}
	n, _ := strconv.ParseFloat(m[1], 64)
	unit := strings.ToLower(m[2])
	if unit == "" && m[3] == "" && n < 1<<16 { // too small for bytes
		unit = "m"
	}
	bytes := n * map[string]float64{"": 1, "k": 1 << 10, "m": 1 << 20, "g": 1 << 30, "t": 1 << 40}[unit]
	if bytes >= 1<<23 && unit != "" { // 0.1g is no whole number of bytes
		bytes = math.Round(bytes/(1<<20)) * (1 << 20)
	}
	return Size(min(bytes, 1<<62)), bytes >= 1 && bytes < 1<<62
}

// MarshalText implements encoding.TextMarshaler.
func (s Size) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

func (s Size) String() string {
	for _, u := range sizeUnits[:4] {
		if s >= u.bytes && s%u.bytes == 0 {
			return strconv.FormatInt(int64(s/u.bytes), 10) + u.suffix
		}
	}
	return strconv.FormatInt(int64(s), 10) + "B"
}
