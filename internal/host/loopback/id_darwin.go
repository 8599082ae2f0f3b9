package loopback

import "golang.org/x/sys/unix"

func bootAndNamespace() (boot, namespace string) {
	boot, _ = unix.Sysctl("kern.bootsessionuuid")
	return boot, "host" // macOS has no network namespaces
}
