package overload

import (
	"fmt"
	"os"
)

// Pressure holds the percentages of about the last ten seconds in which some task of the host waited for a
// resource. They are negative if the kernel does not report them.
type Pressure struct{ CPU, Memory, Disk float64 }

func readPressure() Pressure {
	read := func(resource string) float64 {
		text, _ := os.ReadFile("/proc/pressure/" + resource)
		return parsePressure(string(text))
	}
	return Pressure{CPU: read("cpu"), Memory: read("memory"), Disk: read("io")}
}

func parsePressure(text string) (percent float64) {
	if _, err := fmt.Sscanf(text, "some avg10=%f", &percent); err != nil {
		return -1
	}
	return percent
}

func formatPressure(percent float64) string {
	if percent < 0 {
		return "unknown"
	}
	return fmt.Sprintf("%.0f%%", percent)
}
