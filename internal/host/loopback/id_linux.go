package loopback

import (
	"os"
	"strings"
)

func bootAndNamespace() (boot, namespace string) {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	namespace, _ = os.Readlink("/proc/thread-self/ns/net") // the main thread may have entered a container's network
	return strings.TrimSpace(string(id)), namespace
}
