package podman

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	sup "github.com/supnode/supnode/supervisor"
)

const (
	// maxLinks is Linux's limit on the symbolic links in one path.
	maxLinks = 40
	// maxAccounts bounds the size of an image's /etc/passwd and /etc/group.
	maxAccounts = 4 << 20
)

// ImageFiles reads the files of an image. It mounts the image when it first needs to, until Close.
type ImageFiles struct {
	Image Image
	root  string
}

// Close unmounts the image. If that fails, Podman unmounts the image when it is removed.
func (f *ImageFiles) Close() {
	if f.root != "" {
		_, _ = run(context.Background(), "image", "unmount", f.Image.ID)
	}
}

// Resolve returns a path in the image without symbolic links, which it follows as a container would. The
// path need not exist.
func (f *ImageFiles) Resolve(ctx context.Context, name string) (string, error) {
	if f.root == "" {
		root, err := run(ctx, "image", "mount", f.Image.ID)
		if err != nil {
			return "", fmt.Errorf("cannot mount the image: %w", err)
		}
		f.root = root
	}
	resolved := "/"
	for rest, links := name, 0; rest != ""; {
		var element string
		element, rest, _ = strings.Cut(rest, "/")
		next := path.Join(resolved, element)
		switch target, err := os.Readlink(f.root + next); {
		case err != nil || next == "/": // it is not a link
			resolved = next
		case links == maxLinks:
			return "", fmt.Errorf("%.200q has too many symbolic links in the image", name)
		case path.IsAbs(target):
			resolved = "/"
			fallthrough
		default:
			rest, links = target+"/"+rest, links+1
		}
	}
	return resolved, nil
}

// Dir returns the location of one of the image's directories on the host, or "" if it does not exist.
func (f *ImageFiles) Dir(ctx context.Context, name string) (string, error) {
	resolved, err := f.Resolve(ctx, name)
	if err != nil {
		return "", err
	}
	info, err := os.Lstat(f.root + resolved)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	} else if err != nil || !info.IsDir() {
		return "", fmt.Errorf("cannot mount a volume at %s, which is not a directory in the image", name)
	}
	return f.root + resolved, nil
}

// AnonymousVolumes returns the image's volumes that can be mounted without hiding a mount of the container.
// Podman orders mounts by their text, so a volume that overlaps one through a link is left out. So are
// all if that cannot be determined; their files then stay in the container's own layer.
//
// A working directory that the image lacks is one of them. Docker creates it, whereas Podman refuses to start.
func (f *ImageFiles) AnonymousVolumes(ctx context.Context, a sup.ExecArgs) []string {
	config := f.Image.Config
	if f.lacksWorkingDir(ctx, a) {
		config.Volumes = append(slices.Clip(config.Volumes), path.Clean(a.Dir))
	}
	within := func(name, dir string) bool { return strings.HasPrefix(name+"/", dir+"/") }
	return slices.DeleteFunc(config.Uncovered(a), func(volume string) bool {
		return slices.ContainsFunc(a.Volumes, func(text string) bool {
			target := sup.ParseMount(text).Target
			v, err := f.Resolve(ctx, volume)
			if err != nil {
				return true
			}
			m, err := f.Resolve(ctx, target)
			return err != nil || within(v, m) || within(m, v) && !within(target, volume)
		})
	})
}

// runtimeDir matches the directories that the runtime mounts.
var runtimeDir = regexp.MustCompile(`^/(dev|proc|sys)(/|$)`)

// lacksWorkingDir reports whether a container's dir is neither in the image nor in a mount.
func (f *ImageFiles) lacksWorkingDir(ctx context.Context, a sup.ExecArgs) bool {
	dir := path.Clean(a.Dir)
	isLiteral := path.IsAbs(dir) && !strings.Contains(dir, "${")
	if !isLiteral || runtimeDir.MatchString(dir) || slices.Contains(f.Image.Config.Volumes, dir) {
		return false
	}
	if isMounted := len(sup.ImageConfig{Volumes: []string{dir}}.Uncovered(a)) == 0; isMounted {
		return false
	}
	found, err := f.Dir(ctx, dir)
	return found == "" && err == nil
}

// User returns the IDs with which a container runs, given its user and group, if any. An ID is -1 if the image
// does not define the name; Podman then refuses to start the container.
func (f *ImageFiles) User(ctx context.Context, user, group string) (uid, gid int) {
	user, inUser, _ := strings.Cut(cmp.Or(user, f.Image.User, "0"), ":")
	account := f.lookUp(ctx, "/etc/passwd", user)
	primary := "0"
	if len(account) > 3 {
		user, primary = account[2], account[3]
	}
	group = cmp.Or(group, inUser, primary)
	if entry := f.lookUp(ctx, "/etc/group", group); entry != nil {
		group = entry[2]
	}
	number := func(text string) int {
		if id, err := strconv.ParseUint(text, 10, 31); err == nil {
			return int(id)
		}
		return -1
	}
	return number(user), number(group)
}

// lookUp returns the fields of the entry with a name or an ID in a file of accounts, or nil.
func (f *ImageFiles) lookUp(ctx context.Context, file, key string) []string {
	resolved, err := f.Resolve(ctx, file)
	if err != nil {
		return nil
	}
	if info, err := os.Lstat(f.root + resolved); err != nil || !info.Mode().IsRegular() || info.Size() > maxAccounts {
		return nil
	}
	text, _ := os.ReadFile(f.root + resolved) // without it, only numbers are known
	for line := range strings.Lines(string(text)) {
		if fields := strings.Split(strings.TrimSpace(line), ":"); len(fields) > 2 && (fields[0] == key || fields[2] == key) {
			return fields
		}
	}
	return nil
}
