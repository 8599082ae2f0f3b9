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
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/supnode/supnode/internal/console"
)

// outputWait bounds the wait for the rest of a dump's error output, which a process that it left may hold open.
const outputWait = time.Second

// dump runs the command of a backup policy, and writes what it prints as an archive of the volume in dir.
func dump(ctx context.Context, q Source, dir string, commands Commands, w io.Writer) error {
	var ours [3]*os.File
	var streams console.Streams
	closeAll := func(files *[3]*os.File) {
		for _, f := range files {
			f.Close()
		}
	}
	defer closeAll(&ours)
	defer closeAll(&streams.Files)
	for i := range ours {
		var err error
		if ours[i], streams.Files[i], err = os.Pipe(); err != nil {
			return err
		}
	}
	ours[0], streams.Files[0] = streams.Files[0], ours[0]
	ours[0].Close() // its input is empty

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var status int
	var failed error
	var output Tail
	var running sync.WaitGroup
	running.Go(func() { _, _ = io.Copy(&output, ours[2]) })
	running.Go(func() {
		status, failed = commands.Exec(ctx, q.Child, q.Inc, console.ExecRequest{Command: q.Policy.Command}, streams)
		closeAll(&streams.Files)
		_ = ours[2].SetReadDeadline(time.Now().Add(outputWait))
	})
	stop := context.AfterFunc(ctx, func() { _ = ours[1].SetReadDeadline(time.Now()) })
	defer stop()
	err := rewriteDump(w, ours[1], dir, q.Policy.Path)
	if err != nil && err != errTruncated { // otherwise its output has ended, and its status is the better reason
		cancel()
	}
	running.Wait()
	switch what := fmt.Sprintf("the backup command in %s", q.Child); {
	case failed != nil && !errors.Is(failed, context.Canceled):
		return &Failure{what + " could not run to its end", failed.Error()}
	case failed == nil && status != 0:
		return &Failure{fmt.Sprintf("%s failed with exit status %d", what, status), output.Line()}
	case err != nil:
		return &Failure{what + " did not print a complete, uncompressed tar archive", strings.TrimSpace(err.Error() + " " + output.Line())}
	}
	return failed
}

// rewriteDump copies a tar archive so that its entries are under a path of the volume in dir. It adds the
// directories that lead there with their real owners and modes, and refuses what an import would refuse.
func rewriteDump(w io.Writer, r io.Reader, dir, under string) error {
	out := dumpWriter{Writer: tar.NewWriter(w), under: filepath.Clean(under), types: map[string]byte{}}
	if err := out.addParents(dir); err != nil {
		return err
	}
	buffered := bufio.NewReaderSize(r, chunkSize)
	input := &zeroCounter{Reader: buffered}
	in, buffer, files := tar.NewReader(input), make([]byte, chunkSize), 0
	for {
		input.zeros = 0
		h, err := in.Next()
		if err == io.EOF && input.zeros >= endMarker {
			break
		} else if err == nil {
			err = out.add(h)
		}
		if err == nil && (h.Typeflag == tar.TypeReg || h.Typeflag == tar.TypeGNUSparse) {
			files++
			_, err = io.CopyBuffer(out.Writer, struct{ io.Reader }{in}, buffer)
		}
		if err != nil {
			return truncated(err)
		}
	}
	for padding := 0; ; padding++ {
		if b, err := buffered.ReadByte(); err == io.EOF {
			break
		} else if err != nil || b != 0 || padding > maxPadding {
			return errors.Join(errors.New("more output follows the archive"), err)
		}
	}
	if files == 0 {
		return errors.New("the archive has no files")
	}
	return out.Close()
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
	entry := &tar.Header{Typeflag: h.Typeflag, Name: name, Mode: h.Mode, Uid: h.Uid, Gid: h.Gid, ModTime: h.ModTime, Format: tar.FormatPAX, PAXRecords: maps.Clone(h.PAXRecords)}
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
