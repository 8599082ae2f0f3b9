// Package library adapts compose-go: its log, its errors, and the files that it would refuse without need.
package library

import (
	"io"
	"maps"
	"regexp"
	"strings"
	"sync"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/sirupsen/logrus"
)

var loggerMu sync.Mutex

// Silence keeps compose-go from logging until the result is called. A conversion reports the same findings.
func Silence() (restore func()) {
	loggerMu.Lock()
	before := logrus.StandardLogger().Out
	logrus.SetOutput(io.Discard)
	return func() {
		logrus.SetOutput(before)
		loggerMu.Unlock()
	}
}

// DeclareVolumes adds the missing declarations of named volumes to a model. Files for hosting panels omit them.
func DeclareVolumes(model map[string]any) {
	declared := map[string]any{}
	services, _ := model["services"].(map[string]any)
	for _, s := range services {
		mounts, _ := s.(map[string]any)["volumes"].([]any)
		for _, m := range mounts {
			if name, _ := m.(map[string]any)["source"].(string); name != "" && m.(map[string]any)["type"] == types.VolumeTypeVolume {
				declared[name] = map[string]any{}
			}
		}
	}
	written, _ := model["volumes"].(map[string]any)
	maps.Copy(declared, written)
	model["volumes"] = declared
}

// The errors of compose-go have no positions, but most name a path, a service or a key.
var (
	pathInError    = regexp.MustCompile(`\b(services|jobs|volumes|networks|secrets|configs)(\.[\w-]+|\[[\w-]+\])+`)
	serviceInError = regexp.MustCompile(`service "([^"]+)"`)
	keyInError     = regexp.MustCompile(`additional properties '([^']+)'`)
	errorPrefix    = regexp.MustCompile(`^validating .*?: |: invalid compose project$`)
	wordInPath     = regexp.MustCompile(`[\w-]+`)
)

// Explain returns the path of keys that an error of compose-go is about, and its message for users.
func Explain(err error) (path []string, message string) {
	path = wordInPath.FindAllString(pathInError.FindString(err.Error()), -1)
	if m := serviceInError.FindStringSubmatch(err.Error()); m != nil && path == nil {
		path = []string{"services", m[1]}
	}
	if m := keyInError.FindStringSubmatch(err.Error()); m != nil {
		path = append(path, m[1])
	}
	message = errorPrefix.ReplaceAllString(err.Error(), "")
	return path, strings.Replace(message, " false schema", " is not a key of the Compose specification", 1)
}
