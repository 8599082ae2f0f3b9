package podman

import (
	"context"
	"fmt"
)

// MountImage returns the root directory of a stored image. The caller must call UnmountImage.
func MountImage(ctx context.Context, id string) (string, error) {
	root, err := run(ctx, "image", "mount", id)
	if err != nil {
		return "", fmt.Errorf("cannot mount the image: %w", err)
	}
	return root, nil
}

// UnmountImage undoes one MountImage. If that fails, Podman unmounts the image when it is removed.
func UnmountImage(id string) { _, _ = run(context.Background(), "image", "unmount", id) }
