package buildflags

import (
	"errors"
	"os"
	"os/exec"
)

// Builder returns the path of the program that builds images.
func Builder() (string, error) {
	if name := os.Getenv("SUPNODE_BUILDER"); name != "" {
		return exec.LookPath(name)
	}
	for _, name := range []string{"docker", "podman"} {
		if path, err := exec.LookPath(name); err == nil {
			return path, nil
		}
	}
	return "", errors.New("neither docker nor podman is in PATH; install one of them, or replace build with image")
}
