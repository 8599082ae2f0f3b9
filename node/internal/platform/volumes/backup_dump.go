package volumes

import (
	"archive/tar"
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/supnode/supnode/internal/host/diskspace"
	"github.com/supnode/supnode/internal/stream/console"
)

// dumpWithScratch is dump for a command that gets a temporary directory of its own.
func dumpWithScratch(ctx context.Context, q Source, dir string, commands Commands, w io.Writer) (mismatch bool, err error) {
	scratch, remove := makeScratch(ctx, q, commands)
	defer remove()
	if scratch != "" {
		commands = withTempDir{commands, scratch}
	}
	var watched []string
	if _, err := os.Stat(scratch); err == nil { // that of a container is not at this path
		watched = []string{scratch}
	}
	err = diskspace.WatchOptional(ctx, watched, func(ctx context.Context) (err error) {
		mismatch, err = dump(ctx, q, dir, commands, w)
		return err
	})
	return mismatch, err
}

// dump runs the command of a backup policy, and writes what it prints as an archive of the volume in dir.
func dump(ctx context.Context, q Source, dir string, commands Commands, w io.Writer) (mismatch bool, err error) {
	g, output, err := startDump(ctx, q, commands)
	if err != nil {
		return false, err
	}
	mismatch, err = rewriteDump(w, output, dir, q.Policy.Path)
	if err != nil && err != errTruncated { // otherwise its output has ended, and its status is the better reason
		g.kill()
	}
	what := fmt.Sprintf("the backup command in %s", q.Child)
	failed := g.wait(what)
	if err != nil && (failed == nil || errors.Is(failed, context.Canceled)) {
		return false, &Failure{
			Cause:  what + " did not print a complete, uncompressed tar archive",
			Output: strings.TrimSpace(g.stderr.mask.Apply(err.Error()) + " " + g.stderr.Line()),
		}
	}
	return mismatch, failed
}

// startDump starts the command directly, because a shell drops variables with names such as path.data. Release 0.8
// always used the shell, so a program that only the shell can start, such as a script without a #! line, still gets one.
func startDump(ctx context.Context, q Source, commands Commands) (*guest, io.Reader, error) {
	g, err := startGuest(ctx, q, commands, q.Policy.Command)
	if err != nil {
		return nil, nil, err
	}
	g.stdin.Close()
	output := bufio.NewReaderSize(g, chunkSize)
	if _, err := output.Peek(1); err != io.EOF || !g.failedToStart(ctx, q, commands) {
		return g, output, nil
	}
	g.kill()
	g, err = startGuest(ctx, q, commands, append([]string{"/bin/sh", "-c", `exec "$@"`, "sh"}, q.Policy.Command...))
	if err != nil {
		return nil, nil, err
	}
	g.stdin.Close()
	return g, g, nil
}

// lacksFormat succeeds if a program is neither a binary nor a script with a #! line, so that it cannot have run.
const lacksFormat = `
file=$(command -v "$1") && test -r "$file" || exit 1
IFS= read -r line < "$file"
case $line in '#!'* | ?ELF*) exit 1; esac`

// failedToStart waits for a program whose output has ended. A container's runtime reports the cause only as text.
// The program can print the same text, so its file decides.
func (g *guest) failedToStart(ctx context.Context, q Source, commands Commands) bool {
	g.running.Wait()
	if errors.As(g.err, new(console.StartError)) {
		return true
	}
	if g.status == 0 || !strings.Contains(strings.ToLower(string(g.stderr.text)), unix.ENOEXEC.Error()) {
		return false
	}
	check, err := startGuest(ctx, q, commands, []string{"/bin/sh", "-c", lacksFormat, "sh", q.Policy.Command[0]})
	return err == nil && check.wait("") == nil
}

// rewriteDump copies a tar archive so that its entries are under a path of the volume in dir. It adds the
// directories that lead there with their real owners and modes, and refuses what an import would refuse.
// mismatch is set if the archive lacks the layout of the volume.
func rewriteDump(w io.Writer, r io.Reader, dir, under string) (mismatch bool, err error) {
	out := dumpWriter{Writer: tar.NewWriter(w), under: filepath.Clean(under), types: map[string]byte{}}
	if err := out.addParents(dir); err != nil {
		return false, err
	}
	buffered := bufio.NewReaderSize(r, chunkSize)
	input := &zeroCounter{Reader: buffered}
	in, buffer, files := tar.NewReader(input), make([]byte, chunkSize), 0
	for {
		h, err := input.next(in)
		if err == io.EOF {
			break
		} else if err == nil {
			err = out.add(h)
		}
		if err == nil && (h.Typeflag == tar.TypeReg || h.Typeflag == tar.TypeGNUSparse) {
			files++
			_, err = io.CopyBuffer(out.Writer, struct{ io.Reader }{in}, buffer)
		}
		if err != nil {
			return false, truncated(err)
		}
	}
	for padding := 0; ; padding++ {
		if b, err := buffered.ReadByte(); err == io.EOF {
			break
		} else if err != nil || b != 0 || padding > maxPadding {
			return false, errors.Join(errors.New("more output follows the archive"), err)
		}
	}
	if files == 0 {
		return false, errors.New("the archive has no files")
	}
	difference := Layout{CompareNames: true}.compare(dir, out.under, func(path string) bool {
		_, has := out.types[path]
		return has
	})
	return difference != "", out.Close()
}

// dumpWriter writes the headers of rewriteDump.
type dumpWriter struct {
	*tar.Writer
	under string
	types map[string]byte // of the entries so far, and of the directories that they imply
	held  int             // the size of types
}

func (d *dumpWriter) addParents(dir string) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	name := ""
	for element := range strings.SplitSeq(strings.TrimSuffix("./"+d.under, "/."), "/") {
		name = filepath.Join(name, element)
		info, err := root.Lstat(name)
		if err != nil || !info.IsDir() {
			return fmt.Errorf("the volume has no directory %s; correct the path of its backup policy", name)
		}
		h, err := tar.FileInfoHeader(info, "")
		if err != nil {
			return err
		}
		h.Name, d.types[name] = name+"/", tar.TypeDir
		if err := d.WriteHeader(h); err != nil {
			return err
		}
	}
	return nil
}

func (d *dumpWriter) add(h *tar.Header) error {
	name := filepath.Join(d.under, h.Name)
	entry := &tar.Header{
		Typeflag: h.Typeflag, Name: name, Mode: h.Mode, Uid: h.Uid, Gid: h.Gid, ModTime: h.ModTime,
		Format: tar.FormatPAX, PAXRecords: maps.Clone(h.PAXRecords),
	}
	maps.DeleteFunc(entry.PAXRecords, func(key, _ string) bool { return !strings.HasPrefix(key, attributeRecord) })
	switch h.Typeflag {
	case tar.TypeXGlobalHeader, tar.TypeFifo:
		return nil
	case tar.TypeDir:
	case tar.TypeReg, tar.TypeGNUSparse:
		entry.Typeflag, entry.Size = tar.TypeReg, h.Size
	case tar.TypeSymlink:
		if entry.Linkname = h.Linkname; h.Linkname == "" || len(h.Linkname) >= unix.PathMax {
			return fmt.Errorf("the link %.200q has no valid target", h.Name)
		}
	case tar.TypeLink:
		if entry.Linkname = filepath.Join(d.under, h.Linkname); d.types[entry.Linkname] != tar.TypeReg {
			return fmt.Errorf("the hard link %.200q refers to no earlier file", h.Name)
		}
	default:
		return fmt.Errorf("%.200q is a device or another special file", h.Name)
	}
	const maxElement = 255
	switch earlier, seen := d.types[name]; {
	case !filepath.IsLocal(filepath.Clean(h.Name)):
		return fmt.Errorf("%.200q is outside the volume", h.Name)
	case len(name) >= unix.PathMax || slices.ContainsFunc(strings.Split(name, "/"), func(e string) bool { return len(e) > maxElement }):
		return fmt.Errorf("the name %.200q is too long", h.Name)
	case seen && (earlier != tar.TypeDir || h.Typeflag != tar.TypeDir):
		return fmt.Errorf("%.200q occurs twice", h.Name)
	case name == d.under: // a dump is often made in a temporary directory, whose owner and mode mean nothing
		return nil
	}
	for at, kind := name, entry.Typeflag; ; at, kind = filepath.Dir(at), tar.TypeDir {
		if known, seen := d.types[at]; seen && known != tar.TypeDir {
			return fmt.Errorf("%.200q is inside a file or a link", h.Name)
		} else if seen {
			break
		}
		d.types[strings.Clone(at)] = kind
		if d.held += headerSize + len(at); d.held > maxHeld {
			return fmt.Errorf("the names in the archive exceed %d MiB", maxHeld>>20)
		}
	}
	return d.WriteHeader(entry)
}
